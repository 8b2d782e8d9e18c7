package coop.sahkar.deploy.cli;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.deploy.cli.Finding.Urgency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.worker.gguf.GgufFileName;
import coop.sahkar.worker.gguf.PartName;
import coop.sahkar.worker.gguf.Sidecars;
import coop.sahkar.worker.store.ModelOrigin;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The work of {@code sahkar publish} and {@code sahkar doctor} for operators who ask a coordinator
 * in a browser.
 */
final class LocalOperatorTools implements OperatorTools {
    private static final Logger LOG = LoggerFactory.getLogger(LocalOperatorTools.class);

    /** Folders below one that may be published from. */
    private static final int DEEPEST = 4;

    private static final int MOST_FILES = 500;

    private final Coordinator coordinator;
    private final Path data;
    private final Path backups;
    private final List<Path> folders;
    private volatile GatewayAddress gate =
            new GatewayAddress(new Endpoint("127.0.0.1", 0), "127.0.0.1");

    /** Where the coordinator listens, and the host under which others reach it. */
    private record GatewayAddress(Endpoint listen, String advertisedHost) {}

    /**
     * @param data folder below which the nodes of this machine keep theirs
     * @param backups folder of the coordinator's
     * @param folders whose GGUF files may be published
     * @throws CommandFailure if one of them is none
     */
    LocalOperatorTools(Coordinator coordinator, Path data, Path backups, List<Path> folders) {
        this.coordinator = coordinator;
        this.data = data;
        this.backups = backups;
        this.folders = folders.stream().map(LocalOperatorTools::checked).toList();
    }

    private static Path checked(Path folder) {
        if (!Files.isDirectory(folder)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--publish-from: there is no folder %s.".formatted(folder));
        }
        return folder.toAbsolutePath().normalize();
    }

    /** The gateway is open. */
    void opened(Endpoint listen, String advertisedHost) {
        gate = new GatewayAddress(listen, advertisedHost);
    }

    @Override
    public List<Map<String, Object>> findings() throws InterruptedException {
        PoolStatus own = coordinator.status();
        try {
            HealthSnapshot seen =
                    HealthSnapshot.here(
                            data,
                            backups,
                            own.getSoftware(),
                            "",
                            Optional.of(own),
                            others(own),
                            _ -> false);
            return Diagnosis.of(seen).stream().map(Finding::fields).toList();
        } catch (CommandFailure unreadable) {
            String what = String.valueOf(unreadable.getMessage()).replaceFirst("\\.$", "");
            Map<String, Object> reason = Map.of("reason", what);
            return List.of(Finding.of(Urgency.SOON, FindingType.UNREADABLE, reason).fields());
        }
    }

    /** The other coordinators by their addresses, as they answer. */
    private Map<String, Optional<PoolStatus>> others(PoolStatus own) throws InterruptedException {
        return CoordinatorStatuses.ask(
                coordinator
                        .pool()
                        .state()
                        .cluster()
                        .gatewaysBeside(own.getCoordinatorId())
                        .values(),
                coordinator.transport());
    }

    @Override
    public List<String> files() {
        List<String> found = new ArrayList<>();
        for (Path folder : folders) {
            try (Stream<Path> files =
                    Files.find(
                            folder,
                            DEEPEST,
                            (path, about) -> about.isRegularFile() && model(path.toString()))) {
                files.limit(MOST_FILES).map(Path::toString).sorted().forEach(found::add);
            } catch (IOException | UncheckedIOException e) {
                LOG.warn("{} cannot be looked through for models: {}", folder, e.toString());
            }
        }
        return found;
    }

    /** Of a model in several files the first stands for all. */
    private static boolean model(String path) {
        return GgufFileName.isGguf(path)
                && !Sidecars.isSidecar(path)
                && PartName.of(path).map(part -> part.number() == 1).orElse(true);
    }

    @Override
    public PublishedModel publish(String model, ProgressListener news)
            throws IOException, InterruptedException {
        Optional<Path> file = Optional.of(model).filter(files()::contains).map(Path::of);
        if (file.isEmpty() && model.startsWith("/")) {
            throw new IOException(
                    "%s is no GGUF file of a folder that the coordinator was given with --publish-from."
                            .formatted(model));
        }
        GatewayAddress at = gate;
        try {
            ModelOrigin origin = ModelLocator.open(model, file, System.getenv(), news::note);
            news.note(room(origin));
            PublishOptions options =
                    PublishOptions.local(List.of(at.listen().here().toString()), coordinator.time())
                            .withSources(List.of(), origin.needed())
                            .withBind(
                                    new InetSocketAddress(at.listen().host(), 0),
                                    at.advertisedHost())
                            .with(coordinator.transport());
            Publication published = Publisher.publish(origin, options, news::read);
            published.warning().ifPresent(news::note);
            PublishCommand.withoutChat(published).ifPresent(news::note);
            return new ActivePublication(published);
        } catch (CommandFailure | StoreException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private String room(ModelOrigin origin) {
        try {
            return MemoryEstimate.sentence(origin, "", coordinator.status());
        } catch (CommandFailure unfit) {
            origin.close();
            throw unfit;
        }
    }

    private record ActivePublication(Publication publication) implements PublishedModel {
        @Override
        public String modelId() {
            return publication.modelId();
        }

        @Override
        public void close() {
            publication.close();
        }
    }
}
