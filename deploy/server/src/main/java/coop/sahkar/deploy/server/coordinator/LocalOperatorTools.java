package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.control.models.ModelFits;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.deploy.cli.connect.CoordinatorStatuses;
import coop.sahkar.deploy.cli.doctor.Diagnosis;
import coop.sahkar.deploy.cli.doctor.Finding;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.doctor.FindingType;
import coop.sahkar.deploy.cli.doctor.HealthSnapshot;
import coop.sahkar.deploy.cli.model.MemoryEstimate;
import coop.sahkar.deploy.cli.model.ModelLocator;
import coop.sahkar.deploy.cli.model.PublishCommand;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.model.gguf.PartName;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.manifest.Sidecars;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.PoolStatus;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@code sahkar publish} and {@code sahkar doctor} inside a coordinator, for operators
 * who use its web page.
 */
final class LocalOperatorTools implements OperatorTools {
    private static final Logger LOG = LoggerFactory.getLogger(LocalOperatorTools.class);

    /** How many folder levels are searched for models to publish. */
    private static final int MAX_DEPTH = 4;

    private static final int MAX_FILES = 500;

    private final Coordinator coordinator;
    private final Path data;
    private final Path backups;
    private final List<Path> publishFolders;
    private volatile GatewayAddress gateway =
            new GatewayAddress(new Endpoint("127.0.0.1", 0), "127.0.0.1");

    /** The gateway's listen address and advertised host. */
    private record GatewayAddress(Endpoint listen, String advertisedHost) {}

    /**
     * Creates the tools.
     *
     * @param data the base data folder of this machine's nodes
     * @param backups the coordinator's backup folder
     * @param publishFolders the folders whose GGUF files may be published
     * @throws CommandFailure if one of those folders does not exist
     */
    LocalOperatorTools(
            Coordinator coordinator, Path data, Path backups, List<Path> publishFolders) {
        this.coordinator = coordinator;
        this.data = data;
        this.backups = backups;
        this.publishFolders =
                publishFolders.stream().map(LocalOperatorTools::requireFolder).toList();
    }

    private static Path requireFolder(Path folder) {
        if (!Files.isDirectory(folder)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--publish-from: there is no folder %s.".formatted(folder));
        }
        return folder.toAbsolutePath().normalize();
    }

    /** Records the gateway's address once it is bound. */
    void onGatewayStarted(Endpoint listen, String advertisedHost) {
        gateway = new GatewayAddress(listen, advertisedHost);
    }

    @Override
    public List<Map<String, Object>> diagnose() throws InterruptedException {
        PoolStatus status = coordinator.status();
        try {
            HealthSnapshot snapshot =
                    HealthSnapshot.collect(
                            data,
                            backups,
                            status.getSoftware(),
                            "",
                            Optional.of(status),
                            peerStatuses(status),
                            _ -> false);
            return Diagnosis.of(snapshot).stream().map(Finding::fields).toList();
        } catch (CommandFailure unreadable) {
            String message = String.valueOf(unreadable.getMessage()).replaceFirst("\\.$", "");
            Map<String, Object> reason = Map.of("reason", message);
            return List.of(Finding.of(Urgency.SOON, FindingType.UNREADABLE, reason).fields());
        }
    }

    /** The status of the other coordinators by address; empty for those that do not respond. */
    private Map<String, Optional<PoolStatus>> peerStatuses(PoolStatus status)
            throws InterruptedException {
        return CoordinatorStatuses.fetch(
                coordinator
                        .pool()
                        .state()
                        .cluster()
                        .gatewaysExcept(status.getCoordinatorId())
                        .values(),
                coordinator.transport());
    }

    @Override
    public List<String> publishableFiles() {
        List<String> found = new ArrayList<>();
        for (Path folder : publishFolders) {
            try (Stream<Path> files =
                    Files.find(
                            folder,
                            MAX_DEPTH,
                            (path, attributes) ->
                                    attributes.isRegularFile() && isModelFile(path.toString()))) {
                files.limit(MAX_FILES).map(Path::toString).sorted().forEach(found::add);
            } catch (IOException | UncheckedIOException e) {
                LOG.warn("{} cannot be searched for models: {}", folder, e.toString());
            }
        }
        return found;
    }

    /** True for a GGUF model file; of a split model, only the first part counts. */
    private static boolean isModelFile(String path) {
        return GgufFileName.isGguf(path)
                && !Sidecars.isSidecar(path)
                && PartName.of(path).map(part -> part.number() == 1).orElse(true);
    }

    @Override
    public PublishedModel publish(String model, Options asked, ProgressListener listener)
            throws IOException, InterruptedException {
        Optional<Path> file = publishableFile(model);
        boolean draftOnly =
                coordinator.adoptedModels().filter(models -> models.addsAsDraft(model)).isPresent();
        GatewayAddress address = gateway;
        try {
            ModelOrigin origin =
                    ModelLocator.open(model, file, System.getenv(), listener::onNotice);
            origin.keepLongScanUnder(data);
            listener.onNotice(
                    draftOnly
                            ? "The pool adds it as a draft model, for a model whose workers are far apart."
                            : describeMemoryNeeded(origin, asked));
            PublishOptions options =
                    PublishOptions.local(
                                    List.of(address.listen().forLocalClient().toString()),
                                    coordinator.time())
                            .withReplace(asked.replace() || isAdoptedAsReplacement(model))
                            .withDrafting(
                                    draftOnly
                                            ? PublishOptions.Drafting.DRAFT_ONLY
                                            : PublishOptions.Drafting.declined(
                                                    asked.withoutDraft()))
                            .withSources(List.of(), origin.requiresServing())
                            .withBind(
                                    new InetSocketAddress(address.listen().host(), 0),
                                    address.advertisedHost())
                            .withTransport(coordinator.transport());
            Publication published =
                    Publisher.publish(
                            origin,
                            options,
                            listener::onProgress,
                            listener::onNotice,
                            id ->
                                    coordinator
                                            .adoptedModels()
                                            .ifPresent(adopted -> adopted.onRead(model, id)));
            published.warning().ifPresent(listener::onNotice);
            PublishCommand.chatWarning(published).ifPresent(listener::onNotice);
            return new ActivePublication(published);
        } catch (CommandFailure | StoreException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private boolean isAdoptedAsReplacement(String model) {
        PoolState state = coordinator.pool().state();
        return state.isAdoptedAsReplacement(
                state.governance().approvedModels().getOrDefault(model, ""));
    }

    private Optional<Path> publishableFile(String model) throws IOException {
        Optional<Path> file = Optional.of(model).filter(publishableFiles()::contains).map(Path::of);
        if (file.isEmpty() && model.startsWith("/")) {
            throw new IOException(
                    "%s is not a GGUF file in one of the coordinator's --publish-from folders. On its machine, 'sahkar publish FILE' adds any file."
                            .formatted(model));
        }
        return file;
    }

    @Override
    public byte[] inspect(String model) throws IOException, InterruptedException {
        try (ModelOrigin origin =
                ModelLocator.open(model, publishableFile(model), System.getenv(), _ -> {})) {
            return encodedManifest(origin);
        } catch (CommandFailure e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private static byte[] encodedManifest(ModelOrigin origin) throws IOException {
        return ManifestCodec.encode(MemoryEstimate.inspect(origin, "")).toByteArray();
    }

    private String describeMemoryNeeded(ModelOrigin origin, Options asked)
            throws IOException, InterruptedException {
        try {
            Candidate model =
                    ModelFits.candidate(coordinator.pool().state(), encodedManifest(origin), "");
            PoolStatus status = coordinator.status();
            return MemoryEstimate.describe(
                    coordinator
                            .fit(model)
                            .exceptionally(_ -> new PoolCapacity(status).compareMemory(model))
                            .get(),
                    status,
                    asked.withoutDraft());
        } catch (CommandFailure | IllegalArgumentException | ExecutionException e) {
            origin.close();
            throw new IOException(e.getMessage(), e);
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
