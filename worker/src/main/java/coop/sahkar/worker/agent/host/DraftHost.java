package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.agent.reconcile.DesiredDraft;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.DesiredState;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.stage.LoadedStage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the draft models that the pool assigns to heads on this worker, in the lent memory that
 * shards leave free; shards always take priority. A head without its draft model still works, only
 * slower. Confined to the shard host's thread.
 */
final class DraftHost {
    private static final Logger LOG = LoggerFactory.getLogger(DraftHost.class);

    private static final long RETRY_MILLIS = 60_000;

    /** A smaller KV cache leaves several generations too little of their texts. */
    private static final int MIN_KV_CELLS = 1024;

    /** Two generations get a whole window, and more share it. */
    private static final int MAX_KV_CELLS = 2 * DraftModel.MAX_WINDOW;

    private final HostOptions options;
    private final ShardFetcher fetcher;
    private final StageLoader loader;
    private final Executor hostExecutor;
    private final Time time;
    private final Map<ShardKey, HostedDraft> drafts = new TreeMap<>();

    /** Unloaded or failed draft models whose memory is not free yet. */
    private final List<HostedDraft> releasing = new ArrayList<>();

    /**
     * Creates a host with no draft models.
     *
     * @param hostExecutor runs a task on the shard host's thread and reconciles afterwards
     */
    DraftHost(
            HostOptions options,
            ShardFetcher fetcher,
            StageLoader loader,
            Executor hostExecutor,
            Time time) {
        this.options = options;
        this.fetcher = fetcher;
        this.loader = loader;
        this.hostExecutor = hostExecutor;
        this.time = time;
    }

    /** Fetches, loads and unloads draft models to match the desired state. */
    void reconcile(DesiredState desired, Collection<HostedShard> hosted) {
        for (HostedDraft draft : List.copyOf(drafts.values())) {
            if (!isWanted(draft, desired, hosted)) {
                unload(draft, "");
            } else if (draft.model != null && !draft.failed && availableBytes(hosted) < 0) {
                unload(draft, outOfMemoryMessage(draft));
            }
        }
        for (DesiredShard spec : desired.shards()) {
            DesiredDraft draft = spec.draft();
            if (draft != null && !drafts.containsKey(spec.key())) {
                hosted.stream()
                        .filter(shard ->
                                shard.key().equals(spec.key()) && shard.phase == ShardPhase.SERVING)
                        .findFirst()
                        .ifPresent(shard -> fetch(new HostedDraft(draft, shard)));
            }
        }
        for (HostedDraft draft : drafts.values()) {
            ShardFetcher.FetchedDraft file = draft.fetched;
            if (file != null && draft.model == null && !draft.failed) {
                if (!shrinkToFit(draft, availableBytes(hosted))) {
                    draft.shard.draftProblem = outOfMemoryMessage(draft);
                } else if (draft.neededBytes() <= spareBytes(hosted)) {
                    load(draft, file);
                }
            }
        }
    }

    /** Halves the draft model's KV cache until it fits; false if it cannot. */
    private static boolean shrinkToFit(HostedDraft draft, long freeBytes) {
        draft.kvCells = Math.min(draft.shard.spec.kvCells(), MAX_KV_CELLS);
        while (draft.neededBytes() > freeBytes && draft.kvCells / 2 >= MIN_KV_CELLS) {
            draft.kvCells /= 2;
        }
        return draft.neededBytes() <= freeBytes;
    }

    /** Returns the memory that draft models hold, including those that are being released. */
    long memoryBytes() {
        return releasingBytes()
                + drafts.values().stream()
                        .filter(draft -> !draft.failed)
                        .mapToLong(HostedDraft::memoryBytes)
                        .sum();
    }

    private long releasingBytes() {
        return releasing.stream().mapToLong(HostedDraft::memoryBytes).sum();
    }

    /** Returns the lent memory that neither shards nor draft models use. */
    long spareBytes(Collection<HostedShard> hosted) {
        long shardBytes = hosted.stream().mapToLong(shard -> shard.memoryBytes).sum();
        return options.lentBytes() - shardBytes - memoryBytes();
    }

    /** Returns the memory that will be spare once failed shards and old drafts are released. */
    private long availableBytes(Collection<HostedShard> hosted) {
        long failedBytes =
                hosted.stream()
                        .filter(shard -> shard.phase == ShardPhase.FAILED)
                        .mapToLong(shard -> shard.memoryBytes)
                        .sum();
        return spareBytes(hosted) + failedBytes + releasingBytes();
    }

    /** True if a failed draft model should be retried now. */
    boolean isRetryDue() {
        long now = time.monotonicMillis();
        return drafts.values().stream()
                .anyMatch(draft -> draft.failed && now >= draft.retryAtMillis);
    }

    private boolean isWanted(
            HostedDraft draft, DesiredState desired, Collection<HostedShard> hosted) {
        boolean retryDue = draft.failed && time.monotonicMillis() >= draft.retryAtMillis;
        return !retryDue
                && hosted.contains(draft.shard)
                && draft.shard.phase == ShardPhase.SERVING
                && desired.shards().stream()
                        .filter(spec -> spec.key().equals(draft.shard.key()))
                        .map(DesiredShard::draft)
                        .anyMatch(spec ->
                                spec != null && spec.modelId().equals(draft.spec.modelId()));
    }

    private String outOfMemoryMessage(HostedDraft draft) {
        return "%s needs %s of memory in addition to this worker's shards; lend more than %s"
                .formatted(
                        draft.spec.name(),
                        ByteSizes.formatRoundedUp(draft.neededBytes()),
                        ByteSizes.format(options.lentBytes()));
    }

    private void fetch(HostedDraft draft) {
        drafts.put(draft.shard.key(), draft);
        Thread.ofVirtual()
                .name("fetch-draft")
                .start(() -> {
                    try {
                        ShardFetcher.FetchedDraft file =
                                fetcher.fetchDraft(draft.spec, draft.cancellation);
                        hostExecutor.execute(() -> {
                            draft.fetched = file;
                            if (!isCurrent(draft)) {
                                file.stored().close();
                            }
                        });
                    } catch (StoreException e) {
                        postFailure(draft, String.valueOf(e.getMessage()));
                    } catch (CancellationException | InterruptedException e) {
                        LOG.debug("fetching {} was cancelled", draft.spec.modelId());
                    } catch (RuntimeException e) {
                        LOG.error("internal error while fetching {}", draft.spec.modelId(), e);
                        postFailure(draft, "internal error while fetching: " + e);
                    }
                });
    }

    private boolean isCurrent(HostedDraft draft) {
        return drafts.get(draft.shard.key()) == draft;
    }

    private void postFailure(HostedDraft draft, String reason) {
        hostExecutor.execute(() -> fail(draft, reason));
    }

    private void fail(HostedDraft draft, String reason) {
        if (isCurrent(draft)) {
            draft.failed = true;
            release(draft);
            draft.retryAtMillis = time.monotonicMillis() + RETRY_MILLIS;
            draft.shard.draft.set(null);
            draft.shard.draftProblem = "%s: %s".formatted(draft.spec.name(), reason);
            LOG.warn(
                    "speculative decoding disabled for {}: {}",
                    draft.shard.key().description(),
                    reason);
        }
    }

    private void load(HostedDraft draft, ShardFetcher.FetchedDraft file) {
        StageLoader.Loaded head = draft.shard.weights.get();
        Vocabulary targetVocabulary = head == null ? null : head.stage().vocabulary();
        if (targetVocabulary == null) {
            throw new IllegalStateException("draft model assigned to a shard that is not a head");
        }
        StageOptions stageOptions = options.draftOptions(file.footprint(), draft.kvCells);
        DraftModel model =
                new DraftModel(
                        draft.spec.modelId(),
                        () -> open(draft, file, stageOptions),
                        new DraftModel.Pairing(
                                targetVocabulary, file.chatTemplate(), file.contextLength()),
                        time);
        draft.model = model;
        var _ = model.stopped().thenRun(() -> draft.weights.onStageClosed(draft.spec.name()));
        model.launch();
        var _ =
                model.ready()
                        .whenComplete((_, error) ->
                                hostExecutor.execute(() -> onLoaded(draft, model, error)));
        var _ = model.failure().thenAccept(reason -> postFailure(draft, reason));
    }

    private void onLoaded(HostedDraft draft, DraftModel model, @Nullable Throwable error) {
        if (error != null) {
            fail(draft, String.valueOf(error.getMessage()));
        } else if (isCurrent(draft)) {
            draft.shard.draft.set(model);
            draft.shard.draftProblem = "";
            LOG.info(
                    "{} is the draft model for {}",
                    draft.spec.name(),
                    draft.shard.key().description());
        }
    }

    /** Runs on the draft model's thread. */
    private LoadedStage open(
            HostedDraft draft, ShardFetcher.FetchedDraft file, StageOptions stageOptions)
            throws StageException {
        Span all = file.span();
        StageLoader.Loaded loaded =
                fetcher.crashes()
                        .guard(
                                draft.spec.modelId(),
                                "draft",
                                () ->
                                        loader.load(
                                                file.stored().path(),
                                                all,
                                                file.footprint(),
                                                stageOptions));
        draft.weights.set(loaded);
        return loaded.stage();
    }

    private void unload(HostedDraft draft, String reason) {
        drafts.remove(draft.shard.key());
        draft.shard.draft.set(null);
        draft.shard.draftProblem = reason;
        if (!draft.failed) {
            release(draft);
        }
    }

    private void release(HostedDraft draft) {
        releasing.add(draft);
        draft.weights.whenFreed(() -> hostExecutor.execute(() -> releasing.remove(draft)));
        Thread.ofVirtual().name("release").start(draft::release);
    }

    /** Unloads all draft models and waits for that to finish. */
    void close() {
        List<HostedDraft> all = new ArrayList<>(releasing);
        drafts.values().stream().filter(draft -> !draft.failed).forEach(all::add);
        drafts.clear();
        all.forEach(HostedDraft::release);
    }
}
