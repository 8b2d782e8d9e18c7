package coop.sahkar.coordinator.copies;

import coop.sahkar.base.ModelNames;
import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.copies.CopyRetention.Absence;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.OriginalFiles;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.ServedCopy;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelCopy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a copy of each published file on a coordinator, and offers it to workers like a publisher
 * that never exits. A file in a {@code --publish-from} folder is served in place, and so are {@link
 * OriginalFiles}. Copies are made one at a time on one thread, from a publisher, another
 * coordinator or the workers.
 *
 * <p>A copy may be the only one, so it is deleted only if {@link CopyRetention} proves that its
 * model was removed, or if it was replaced and its space is needed. Publishing a model again
 * verifies its copy, and downloads the damaged tensors.
 *
 * <p>A file that is served in place belongs to its owner. If it is deleted, that is reported, and
 * no copy takes its place. It is not polled, so that its drive can sleep: see {@link #isCheckDue}.
 */
public final class ModelCopies implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelCopies.class);
    private static final long TICK_MILLIS = 500;
    private static final long RETRY_MILLIS = 60_000;

    /** How often a missing file is looked for while its model cannot run without it. */
    private static final long MISSING_POLL_MILLIS = 5_000;

    /** How long a status request waits for a check of the files, which a long copy delays. */
    private static final long CHECK_WAIT_MILLIS = 1_000;

    /** The disk space that copies leave free, for the log. */
    private static final long RESERVED_BYTES = 1L << 30;

    private final Coordinator coordinator;
    private final Path folder;
    private final long budgetBytes;
    private final Supplier<List<String>> localFiles;
    private final PublishOptions options;
    private final PeriodicTask loop;
    private final Cancellation cancellation = new Cancellation();

    /** These five are by model id. */
    private final Map<String, ServedCopy> served = new ConcurrentHashMap<>();

    private final Map<String, ModelCopy> states = new ConcurrentHashMap<>();
    private final Map<String, Attempt> failures = new HashMap<>();

    /** The files that are or were served in place, as they were at the last attempt. */
    private final Map<String, OriginalFiles> originals = new ConcurrentHashMap<>();

    /** The model as it was when its copy was last made or verified. */
    private final Map<String, ModelRecord> checked = new ConcurrentHashMap<>();

    /** The publication times by model id when the folder was last compared with the state. */
    private Map<String, Long> reconciled = Map.of("", 0L);

    /** The size of the public record at that time, if a copy's model was absent; otherwise -1. */
    private int undecidedAtSize = -1;

    private final Set<String> reported = new HashSet<>();

    /** Completes once the originals have been checked; null if no check was requested. */
    private final AtomicReference<@Nullable CompletableFuture<Boolean>> requestedCheck =
            new AtomicReference<>();

    private long checkedGeneration;
    private long polledAtMillis;

    /**
     * A failed attempt is repeated after a while, or when the sources or the models change.
     *
     * @param awaitsOriginals whether they were gone or changed, so that only a new change can help
     */
    private record Attempt(long atMillis, List<String> sources, boolean awaitsOriginals) {}

    /**
     * Starts copying.
     *
     * @param localFiles lists the GGUF files that may be served in place
     * @param gateway the coordinator's own {@code host:port}
     */
    public ModelCopies(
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
        this.loop = new PeriodicTask("model-copies", coordinator.time());
        coordinator.setCopies(this::state, this::requestCheck);
        loop.start(this::tick, 0, TICK_MILLIS, TimeUnit.MILLISECONDS);
    }

    private Optional<ModelCopy> state(String modelId) {
        return Optional.ofNullable(models().get(modelId))
                .filter(ModelCopies::needsCopy)
                .map(model ->
                        isRepublished(model)
                                ? ModelCopy.getDefaultInstance()
                                : states.getOrDefault(modelId, ModelCopy.getDefaultInstance()))
                .filter(copy -> !hasFileProblem(copy) || !isSuperseded(modelId));
    }

    private static boolean hasFileProblem(ModelCopy copy) {
        return !copy.getFile().isEmpty() && !copy.getProblem().isEmpty();
    }

    /** True if another version has taken the model's name, or is about to. */
    private boolean isSuperseded(String modelId) {
        return models().values().stream()
                .anyMatch(model ->
                        model.id().equals(modelId)
                                ? model.phase() == PublicationPhase.REPLACED
                                : model.phase() == PublicationPhase.REPLACING
                                        && ShardKey.haveSameName(model.id(), modelId));
    }

    /** Has the originals checked; the result completes after that, or after a timeout. */
    private CompletableFuture<Boolean> requestCheck() {
        if (originals.isEmpty()) {
            return CompletableFuture.completedFuture(true);
        }
        CompletableFuture<Boolean> check = new CompletableFuture<>();
        CompletableFuture<Boolean> pending = requestedCheck.compareAndExchange(null, check);
        if (pending != null) {
            return pending;
        }
        try {
            loop.execute(this::tick);
            var _ =
                    coordinator
                            .time()
                            .timer()
                            .schedule(
                                    () -> check.complete(false),
                                    CHECK_WAIT_MILLIS,
                                    TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closing) {
            check.complete(false);
        }
        return check;
    }

    private boolean isRepublished(ModelRecord model) {
        return model.isRepublishedSince(checked.getOrDefault(model.id(), model));
    }

    private Map<String, ModelRecord> models() {
        return coordinator.pool().state().models();
    }

    /** A model that workers download from the web has a source already. */
    private static boolean needsCopy(ModelRecord model) {
        return !model.sources().stream().allMatch(ModelRecord::isWebSource);
    }

    private void tick() {
        CompletableFuture<Boolean> requested = requestedCheck.get();
        try {
            PoolState state = coordinator.pool().state();
            reconcileIfChanged(state);
            boolean checkOriginals = isCheckDue(state) || requested != null;
            for (ModelRecord model : state.models().values()) {
                forgetStaleOriginals(model);
                if (isRepublished(model) || hasChanged(model.id(), checkOriginals)) {
                    stopServing(model.id());
                    failures.remove(model.id());
                    originals.remove(model.id());
                }
                checked.put(model.id(), model);
                if (needsCopy(model) && !served.containsKey(model.id())) {
                    copyIfDue(model, state);
                }
            }
        } catch (InterruptedException | CancellationException _) {
            LOG.debug("copying has stopped: the coordinator is shutting down");
        } finally {
            if (requested != null) {
                requestedCheck.set(null);
                requested.complete(true);
            }
        }
    }

    /**
     * Besides on request, the originals are checked when the placement changes, since workers may
     * then evict layers that they can download again, and while a model waits for a missing one.
     */
    private boolean isCheckDue(PoolState state) {
        long now = coordinator.time().monotonicMillis();
        if (checkedGeneration != state.placement().generation()) {
            checkedGeneration = state.placement().generation();
            return true;
        }
        if (now - polledAtMillis < MISSING_POLL_MILLIS
                || states.values().stream().noneMatch(ModelCopies::hasFileProblem)) {
            return false;
        }
        polledAtMillis = now;
        return coordinator.status().getModelsList().stream()
                .anyMatch(model -> hasFileProblem(model.getCopy()) && !model.getOnDisks());
    }

    private boolean hasChanged(String modelId, boolean checkOriginals) {
        ServedCopy copy = served.get(modelId);
        OriginalFiles original = originals.get(modelId);
        if (original == null) {
            return copy != null && !copy.isIntact();
        }
        return (copy != null && copy.hasFailed()) || (checkOriginals && !original.isCurrent());
    }

    /**
     * A model that a publisher offers again without its originals now comes from another place. A
     * replay of the log also publishes it again, but has no publisher.
     */
    private void forgetStaleOriginals(ModelRecord model) {
        if (isRepublished(model)
                && coordinator.isOffered(model.id())
                && OriginalFiles.read(folder, model.id())
                        .filter(files -> !files.isCurrent())
                        .isPresent()) {
            OriginalFiles.forget(folder, model.id());
        }
    }

    private void stopServing(String modelId) {
        states.remove(modelId);
        Optional.ofNullable(served.remove(modelId)).ifPresent(ServedCopy::close);
        coordinator.onCopyChanged();
    }

    private void reconcileIfChanged(PoolState state) {
        Map<String, Long> published =
                state.models().values().stream()
                        .collect(Collectors.toMap(ModelRecord::id, ModelRecord::publishedAtMillis));
        int recordSize = state.governance().record().size();
        if (!published.equals(reconciled)) {
            failures.clear();
        } else if (undecidedAtSize < 0 || undecidedAtSize == recordSize) {
            return;
        }
        reconciled = published;
        checked.keySet().stream()
                .filter(id -> !published.containsKey(id))
                .forEach(id -> OriginalFiles.forget(folder, id));
        checked.keySet().retainAll(published.keySet());
        originals.keySet().retainAll(published.keySet());
        undecidedAtSize = -1;
        Stream.concat(served.keySet().stream(), states.keySet().stream())
                .filter(id -> !published.containsKey(id))
                .toList()
                .forEach(this::stopServing);
        for (StoredCopy copy : StoredCopy.list(folder)) {
            try {
                reconcile(copy, state);
            } catch (IOException e) {
                LOG.warn("{} cannot be updated: {}", copy.folder(), e.toString());
            }
        }
    }

    private void reconcile(StoredCopy copy, PoolState state) throws IOException {
        ModelRecord model = state.models().get(copy.modelId());
        if (model != null) {
            markPublished(copy, model, state);
            return;
        }
        Absence absence = retention(state).absence(copy);
        if (absence == Absence.REMOVED) {
            LOG.info("deleting the copy of {}, which was withdrawn", copy.shortId());
            copy.delete();
            return;
        }
        copy.markUnpublished();
        if (absence == Absence.BEHIND) {
            undecidedAtSize = state.governance().record().size();
        } else {
            CopyRetention.keep(copy);
            if (reported.add(copy.modelId())) {
                LOG.warn("{}", copy.advice());
            }
        }
    }

    private static void markPublished(StoredCopy copy, ModelRecord model, PoolState state)
            throws IOException {
        copy.markPublished(model.manifest().encoded().bytes());
        retention(state).onPublished(copy, model.withdrawnAtMillis() != 0);
    }

    private static CopyRetention retention(PoolState state) {
        return new CopyRetention(
                state.governance().record(), state.cluster().restore().restoredAtMillis());
    }

    private void copyIfDue(ModelRecord model, PoolState pool) throws InterruptedException {
        long now = coordinator.time().monotonicMillis();
        List<String> sources = coordinator.sourcesOf(model.id());
        Attempt last = failures.get(model.id());
        if (last != null
                && (last.awaitsOriginals()
                        || (now - last.atMillis() < RETRY_MILLIS
                                && last.sources().containsAll(sources)))) {
            return;
        }
        ModelCopy.Builder state = ModelCopy.newBuilder().setBytesTotal(bytesOf(model));
        Optional<OriginalFiles> original = OriginalFiles.read(folder, model.id());
        original.ifPresent(files -> originals.put(model.id(), OriginalFiles.of(files.paths())));
        try {
            GgufManifest manifest =
                    ManifestCodec.decode(Manifest.parseFrom(model.manifest().encoded().bytes()));
            ServedCopy copy =
                    original.isPresent()
                            ? serveOriginal(manifest, original.get())
                            : copy(model, manifest, pool, sources);
            served.put(model.id(), copy);
            if (cancellation.isCancelled()) {
                stopServing(model.id());
            }
            failures.remove(model.id());
            state.setComplete(true).setBytesDone(state.getBytesTotal());
        } catch (StoreException | IOException e) {
            failures.put(
                    model.id(),
                    new Attempt(
                            now,
                            sources,
                            original.filter(files -> !files.isCurrent()).isPresent()));
            state.setProblem(
                    sources.isEmpty() && e instanceof StoreException
                            ? "no publisher and no online worker has it"
                            : String.valueOf(e.getMessage()));
            if (last == null && !sources.isEmpty()) {
                LOG.warn("no copy of {} is kept: {}", model.manifest().name(), state.getProblem());
            }
        }
        Optional.ofNullable(originals.get(model.id()))
                .ifPresent(files -> state.setFile(files.paths().getFirst().toString()));
        states.put(model.id(), state.build());
        coordinator.onCopyChanged();
    }

    /** Serves the publisher's files if they are still the model. They replace an older copy. */
    private ServedCopy serveOriginal(GgufManifest manifest, OriginalFiles published)
            throws IOException, InterruptedException {
        OriginalFiles now = OriginalFiles.of(published.paths());
        if (!now.equals(published)) {
            Optional<Path> missing =
                    now.paths().stream().filter(path -> !Files.exists(path)).findFirst();
            String name = ModelNames.of(manifest.id());
            if (missing.isPresent()) {
                return findLocalFile(manifest)
                        .orElseThrow(() ->
                                new IOException(
                                        "%1$s is gone, so only the workers' layers remain; put it back, run 'sahkar publish FILE --name %2$s' with its new place, or free their disks with 'sahkar models rm %2$s'"
                                                .formatted(missing.get(), name)));
            }
            if (!ServedCopy.matches(manifest, now.paths(), cancellation)) {
                throw new IOException(
                        "%s has changed, so only the workers' layers remain; put it back, or run 'sahkar publish FILE --name %s --replace'"
                                .formatted(now.paths().getFirst(), name));
            }
            now.save(folder, manifest.id());
        }
        if (now.paths().stream().noneMatch(path -> path.startsWith(folder))) {
            new StoredCopy(folder.resolve(manifest.id())).delete();
        }
        return ServedCopy.open(manifest, now.paths(), options);
    }

    /** Serves the model from a {@code --publish-from} folder, and remembers its files. */
    private Optional<ServedCopy> findLocalFile(GgufManifest manifest)
            throws IOException, InterruptedException {
        for (String file : localFiles.get()) {
            Optional<ServedCopy> copy =
                    ServedCopy.inPlace(manifest, Path.of(file), options, cancellation);
            if (copy.isPresent()) {
                OriginalFiles files = OriginalFiles.of(copy.get().paths());
                try {
                    files.save(folder, manifest.id());
                } catch (IOException e) {
                    LOG.warn("the place of {} cannot be saved: {}", file, e.toString());
                }
                originals.put(manifest.id(), files);
                return copy;
            }
        }
        return Optional.empty();
    }

    private ServedCopy copy(
            ModelRecord model, GgufManifest manifest, PoolState state, List<String> sources)
            throws StoreException, IOException, InterruptedException {
        Path own = folder.resolve(model.id());
        if (!Files.exists(own)) {
            Optional<ServedCopy> inPlace = findLocalFile(manifest);
            if (inPlace.isPresent()) {
                return inPlace.get();
            }
            makeRoom(model);
        }
        markPublished(new StoredCopy(own), model, state);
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

    /** Deletes copies of replaced models if that makes the model fit the budget. */
    private void makeRoom(ModelRecord model) throws IOException {
        long bytes = bytesOf(model);
        Map<String, ModelRecord> models = models();
        List<ModelRecord> replaced = new ArrayList<>();
        long left = budgetBytes;
        long unpublishedBytes = 0;
        for (StoredCopy copy : StoredCopy.list(folder)) {
            ModelRecord other = models.get(copy.modelId());
            if (other == null) {
                unpublishedBytes += copy.bytes();
            } else if (other.phase() == PublicationPhase.REPLACED
                    && model.phase() != PublicationPhase.REPLACED) {
                replaced.add(other);
            } else {
                left -= bytesOf(other);
            }
        }
        left -= unpublishedBytes;
        if (bytes > left) {
            throw new IOException(
                    "it takes %s, and %s are left of the coordinator's --model-disk%s"
                            .formatted(
                                    ByteSizes.formatRoundedUp(bytes),
                                    ByteSizes.format(Math.max(0, left)),
                                    unpublishedBytes == 0
                                            ? ""
                                            : ", of which unpublished copies take "
                                                    + ByteSizes.format(unpublishedBytes)));
        }
        for (ModelRecord other : replaced) {
            if (bytes + bytesOf(other) <= left) {
                left -= bytesOf(other);
            } else {
                LOG.info("deleting the copy of {}, which was replaced, to make room", other.id());
                stopServing(other.id());
                new StoredCopy(folder.resolve(other.id())).delete();
            }
        }
        long free = Files.getFileStore(DurableFiles.createDirectories(folder)).getUsableSpace();
        if (bytes > free - RESERVED_BYTES) {
            throw new IOException(
                    "it takes %s, and the coordinator's disk has %s to spare"
                            .formatted(
                                    ByteSizes.formatRoundedUp(bytes),
                                    ByteSizes.format(Math.max(0, free - RESERVED_BYTES))));
        }
    }

    private static long bytesOf(ModelRecord model) {
        if (!model.manifest().hasWeights()) {
            return model.manifest().keyValueBytes();
        }
        return model.manifest().fileBytes()
                + model.manifest().separateMtpBytes()
                + model.manifest().projector().fileBytes();
    }

    @Override
    public void close() {
        cancellation.cancel();
        loop.close();
        List.copyOf(served.keySet()).forEach(this::stopServing);
    }
}
