package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Resolves a hub model name for {@code chat} and {@code complete}, publishing the model if the pool
 * does not have it.
 */
public final class HubModelResolver {
    private HubModelResolver() {}

    /** True for a hub model name; the names of a pool's models contain no slash. */
    public static boolean isHubName(String modelName) {
        return modelName.indexOf('/') >= 0;
    }

    /**
     * Finds or publishes the model, and waits until workers serve it.
     *
     * @param note receives progress messages
     * @return the model's id in the pool
     */
    public static String resolve(
            String modelName, PoolOptions pool, InferenceClient client, Consumer<String> note)
            throws InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            ModelOrigin origin = lifetime.add(ModelLocator.open(modelName, System.getenv(), note));
            String name = origin.defaultName();
            Optional<ModelInfo> existing =
                    client.models().stream()
                            .filter(model -> model.name().equals(name))
                            .filter(model -> model.withdrawnAt().isEmpty())
                            .findFirst();
            if (existing.isPresent() && existing.get().missing().isEmpty()) {
                return existing.get().id();
            }
            if (existing.isEmpty() && origin.requiresServing()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "Workers need this machine to fetch %s; run 'sahkar publish %s' first."
                                .formatted(modelName, modelName));
            }
            MemoryEstimate.report(origin, name, false, pool, note);
            String id = existing.isPresent() ? existing.get().id() : publish(origin, pool, note);
            ModelReadiness.awaitServed(pool.addresses(), pool.publisherTransport(), id, false);
            return id;
        }
    }

    private static String publish(ModelOrigin origin, PoolOptions pool, Consumer<String> note)
            throws InterruptedException {
        origin.keepLongScanUnder(XdgFolders.data(System.getenv()));
        Transport transport = pool.publisherTransport();
        List<String> coordinators =
                pool.addresses().stream().map(CoordinatorAddress::toString).toList();
        PublishOptions options =
                PublishOptions.local(coordinators, Time.system())
                        .withSources(List.of(), false)
                        .withTransport(transport);
        try (Progress bar =
                        Progress.ofBytes(
                                "Reading " + origin.fileName(), origin.model().fileBytes());
                Publication published =
                        Publisher.publish(origin, options, bar::update, bar::printLine, _ -> {})) {
            published.warning().ifPresent(note);
            return published.modelId();
        } catch (StoreException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
