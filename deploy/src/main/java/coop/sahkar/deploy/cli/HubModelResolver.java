package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.worker.store.ModelOrigin;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/** A model of a hub that somebody wants to talk with: it is published unless the pool has it. */
final class HubModelResolver {
    private HubModelResolver() {}

    /** Whether a name is one of a hub: those of a pool's models have no slash. */
    static boolean atHub(String named) {
        return named.indexOf('/') >= 0;
    }

    /**
     * Finds it, or publishes it and waits until workers have it.
     *
     * @param note hears what happens
     * @return its id in the pool
     */
    static String id(String named, PoolOptions pool, InferenceClient client, Consumer<String> note)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin = lifetime.add(ModelLocator.open(named, System.getenv(), note));
            String name = origin.defaultName();
            Optional<ModelInfo> there =
                    client.models().stream()
                            .filter(model -> model.name().equals(name))
                            .filter(model -> model.withdrawnAt().isEmpty())
                            .findFirst();
            if (there.isPresent() && there.get().ready()) {
                return there.get().id();
            }
            if (there.isEmpty() && origin.needed()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "Workers need this machine to fetch %s; run 'sahkar publish %s' first."
                                .formatted(named, named));
            }
            note.accept(
                    MemoryEstimate.sentence(
                            origin, name, PoolCalls.status(pool.addresses(), pool.transport())));
            String id = there.isPresent() ? there.get().id() : publish(origin, pool, note);
            ModelReadiness.untilServed(pool.addresses(), pool.transport(), id);
            return id;
        }
    }

    private static String publish(ModelOrigin origin, PoolOptions pool, Consumer<String> note)
            throws InterruptedException {
        Transport transport = pool.publisherTransport();
        List<String> coordinators =
                pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        PublishOptions options =
                PublishOptions.local(coordinators, Time.system())
                        .withSources(List.of(), false)
                        .with(transport);
        try (Progress bar =
                        Progress.ofBytes(
                                "Reading " + origin.fileName(), origin.model().fileBytes());
                Publication published = Publisher.publish(origin, options, bar::at)) {
            published.warning().ifPresent(note);
            return published.modelId();
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
