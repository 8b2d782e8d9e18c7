package coop.sahkar.deploy.cli.coordinator;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.common.FileTrees;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.worker.gguf.ModelManifest;
import coop.sahkar.worker.store.piece.Cancellation;
import coop.sahkar.worker.store.piece.ManifestCodec;
import coop.sahkar.worker.store.piece.StoreException;
import coop.sahkar.worker.store.publish.PublishOptions;
import coop.sahkar.worker.store.publish.ServedCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a copy of each published file on a coordinator, and offers it to workers like a publisher
 * that never exits. A file in a {@code --publish-from} folder is served in place. Copies are made
 * one at a time on one thread, from a publisher, another coordinator or the workers.
 */
final class ModelCopies implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelCopies.class);
    private static final long TICK_MILLIS = 500;
    private static final long RETRY_MILLIS = 60_000;

    /** The disk space that copies leave free, for the log. */
    private static final long RESERVED_BYTES = 1L << 30;

    private final Coordinator coordinator;
    private final Path folder;
    private final long budgetBytes;
    private final Supplier<List<String>> localFiles;
    private final PublishOptions options;
    private final ScheduledExecutorService thread;
    private final Cancellation cancellation = new Cancellation();

    /** These three are by model id. */
    private final Map<String, ServedCopy> served = new ConcurrentHashMap<>();

    private final Map<String, ModelCopy> states = new ConcurrentHashMap<>();
    private final Map<String, Attempt> failures = new HashMap<>();
    private Set<String> knownIds = Set.of("");

    /** A failed attempt is repeated after a while, or when the sources or the models change. */
    private record Attempt(long atMillis, List<String> sources) {}

    /**
     * Starts copying.
     *
     * @param localFiles lists the GGUF files that may be served in place
     * @param gateway the coordinator's own {@code host:port}
     */
    ModelCopies(
            Coordinator coordinator,
            Path folder,
            long budgetBytes,
            Supplier<List<String>> localFiles,
            String gateway) {
        this.coordinator = coordinator;
        this.folder = folder;
        this.budgetBytes = budgetBytes;
        this.localFiles = localFiles;
        this.options =
                PublishOptions.local(List.of(gateway), coordinator.time())
                        .withTransport(coordinator.transport());
        this.thread = coordinator.time().newScheduler("model-copies");
        coordinator.setCopies(this::state);
        var _ = thread.scheduleWithFixedDelay(this::tick, 0, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private Optional<ModelCopy> state(String modelId) {
        return Optional.ofNullable(models().get(modelId))
                .filter(ModelCopies::needsCopy)
                .map(_ -> states.getOrDefault(modelId, ModelCopy.getDefaultInstance()));
    }

    private Map<String, ModelRecord> models() {
        return coordinator.pool().state().models();
    }

    /** A model that workers download from the web has a source already. */
    private static boolean needsCopy(ModelRecord model) {
        return !model.sources().stream().allMatch(ModelRecord::isWebSource);
    }

    private void tick() {
        try {
            Map<String, ModelRecord> models = models();
            if (!models.keySet().equals(knownIds)) {
                knownIds = Set.copyOf(models.keySet());
                failures.clear();
                deleteAllExcept(knownIds);
            }
            for (ModelRecord model : models.values()) {
                ServedCopy copy = served.get(model.id());
                if (copy != null && !copy.isIntact()) {
                    stopServing(model.id());
                }
                if (needsCopy(model) && !served.containsKey(model.id())) {
                    copyIfDue(model);
                }
            }
        } catch (InterruptedException | CancellationException _) {
            LOG.debug("copying has stopped: the coordinator is shutting down");
        } catch (IOException | RuntimeException e) {
            LOG.error("keeping copies of the models failed and will be tried again", e);
        }
    }

    private void stopServing(String modelId) {
        states.remove(modelId);
        Optional.ofNullable(served.remove(modelId)).ifPresent(ServedCopy::close);
    }

    private void deleteAllExcept(Set<String> kept) throws IOException {
        Stream.concat(served.keySet().stream(), states.keySet().stream())
                .filter(id -> !kept.contains(id))
                .toList()
                .forEach(this::stopServing);
        if (Files.isDirectory(folder)) {
            try (Stream<Path> entries = Files.list(folder)) {
                for (Path entry : entries.toList()) {
                    String id = String.valueOf(entry.getFileName());
                    if (id.matches(".+@[0-9a-f]{64}") && !kept.contains(id)) {
                        FileTrees.delete(entry);
                    }
                }
            }
        }
    }

    private void copyIfDue(ModelRecord model) throws InterruptedException {
        long now = coordinator.time().monotonicMillis();
        List<String> sources = coordinator.sourcesOf(model.id());
        Attempt last = failures.get(model.id());
        if (last != null
                && now - last.atMillis() < RETRY_MILLIS
                && last.sources().containsAll(sources)) {
            return;
        }
        ModelCopy.Builder state = ModelCopy.newBuilder().setBytesTotal(bytesOf(model));
        try {
            ServedCopy copy = copy(model, sources);
            served.put(model.id(), copy);
            if (cancellation.isCancelled()) {
                stopServing(model.id());
            }
            failures.remove(model.id());
            state.setComplete(true).setBytesDone(state.getBytesTotal());
        } catch (StoreException | IOException e) {
            failures.put(model.id(), new Attempt(now, sources));
            state.setProblem(
                    sources.isEmpty() && e instanceof StoreException
                            ? "no publisher and no online worker has it"
                            : String.valueOf(e.getMessage()));
            if (last == null && !sources.isEmpty()) {
                LOG.warn("no copy of {} is kept: {}", model.manifest().name(), state.getProblem());
            }
        }
        states.put(model.id(), state.build());
    }

    private ServedCopy copy(ModelRecord model, List<String> sources)
            throws StoreException, IOException, InterruptedException {
        ModelManifest manifest =
                ManifestCodec.decode(Manifest.parseFrom(model.manifest().encoded().bytes()));
        Path own = folder.resolve(model.id());
        if (!Files.exists(own)) {
            for (String file : localFiles.get()) {
                Optional<ServedCopy> inPlace =
                        ServedCopy.inPlace(manifest, Path.of(file), options, cancellation);
                if (inPlace.isPresent()) {
                    return inPlace.get();
                }
            }
            makeRoom(model);
        }
        return ServedCopy.download(
                manifest,
                own,
                sources,
                served.values(),
                options,
                (done, total) ->
                        states.put(
                                model.id(),
                                ModelCopy.newBuilder()
                                        .setBytesDone(done)
                                        .setBytesTotal(total)
                                        .build()),
                cancellation);
    }

    /** Deletes the copies of replaced models if the budget requires it. */
    private void makeRoom(ModelRecord model) throws IOException {
        long bytes = bytesOf(model);
        if (usedBytes() + bytes > budgetBytes && model.phase() != PublicationPhase.REPLACED) {
            deleteAllExcept(
                    models().values().stream()
                            .filter(other -> other.phase() != PublicationPhase.REPLACED)
                            .map(ModelRecord::id)
                            .collect(Collectors.toSet()));
        }
        if (usedBytes() + bytes > budgetBytes) {
            throw new IOException(
                    "it takes %s, and %s are left of the coordinator's --model-disk"
                            .formatted(
                                    ByteSizes.formatRoundedUp(bytes),
                                    ByteSizes.format(Math.max(0, budgetBytes - usedBytes()))));
        }
        long free = Files.getFileStore(Files.createDirectories(folder)).getUsableSpace();
        if (bytes > free - RESERVED_BYTES) {
            throw new IOException(
                    "it takes %s, and the coordinator's disk has %s to spare"
                            .formatted(
                                    ByteSizes.formatRoundedUp(bytes),
                                    ByteSizes.format(Math.max(0, free - RESERVED_BYTES))));
        }
    }

    private long usedBytes() {
        return models().values().stream()
                .filter(model -> Files.exists(folder.resolve(model.id())))
                .mapToLong(ModelCopies::bytesOf)
                .sum();
    }

    private static long bytesOf(ModelRecord model) {
        return model.manifest().fileBytes() + model.manifest().projector().fileBytes();
    }

    @Override
    public void close() {
        cancellation.cancel();
        thread.shutdownNow();
        List.copyOf(served.keySet()).forEach(this::stopServing);
    }
}
