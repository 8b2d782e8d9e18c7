package coop.sahkar.worker.agent;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.engine.LoadedStage;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.engine.Vocabulary;
import coop.sahkar.worker.llama.StageOptions;
import coop.sahkar.worker.store.ShardKey;
import coop.sahkar.worker.store.StoreException;
import java.util.ArrayList;
import java.util.Arrays;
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
 * Runs the draft models that the pool wants beside heads, where the memory lent has room for them
 * besides shards: those always go first. Without its draft model a head works as well, only slower.
 * All of it is called by the shard host's thread.
 */
final class DraftHost {
    private static final Logger LOG = LoggerFactory.getLogger(DraftHost.class);

    /** After a failure it is tried again in so long. */
    private static final long RETRY_MILLIS = 60_000;

    /** One token in so many may be another one: families differ in a few special ones. */
    private static final int OTHER_ONE_IN = 100;

    /** With fewer positions it is of no use: texts are longer. */
    private static final int LEAST_CELLS = 1024;

    private static final long MEGABYTE = 1_000_000;

    private final HostOptions options;
    private final ShardFetcher fetcher;
    private final StageLoader loader;
    private final Executor host;
    private final Time time;
    private final Map<ShardKey, HostedDraft> drafts = new TreeMap<>();

    /**
     * @param host runs something on the host's thread, and has it look around after that
     */
    DraftHost(
            HostOptions options,
            ShardFetcher fetcher,
            StageLoader loader,
            Executor host,
            Time time) {
        this.options = options;
        this.fetcher = fetcher;
        this.loader = loader;
        this.host = host;
        this.time = time;
    }

    /** Begins and ends what is to be now. */
    void look(DesiredState desired, Collection<HostedShard> hosted) {
        long shardBytes = shardBytes(hosted);
        for (HostedDraft draft : List.copyOf(drafts.values())) {
            if (!wanted(draft, desired, hosted)) {
                end(draft, "");
            } else if (draft.model != null && room(shardBytes) < 0) {
                end(draft, tooLittle(draft));
            }
        }
        for (DesiredShard wish : desired.shards()) {
            DesiredDraft draft = wish.draft();
            if (draft != null && !drafts.containsKey(wish.key())) {
                hosted.stream()
                        .filter(shard ->
                                shard.key().equals(wish.key()) && shard.phase == ShardPhase.SERVING)
                        .findFirst()
                        .ifPresent(shard -> fetch(new HostedDraft(draft, shard)));
            }
        }
        for (HostedDraft draft : drafts.values()) {
            ShardFetcher.FetchedDraft file = draft.fetched;
            if (file != null && draft.model == null && !draft.failed) {
                if (fits(draft, room(shardBytes))) {
                    load(draft, file);
                } else {
                    draft.shard.draftProblem = tooLittle(draft);
                }
            }
        }
    }

    /**
     * Gives it as many positions as there is room for, up to those of the head: what it has none
     * for goes on without guesses.
     */
    private static boolean fits(HostedDraft draft, long roomBytes) {
        draft.kvCells = draft.shard.wish.kvCells();
        while (draft.neededBytes() > roomBytes && draft.kvCells / 2 >= LEAST_CELLS) {
            draft.kvCells /= 2;
        }
        return draft.neededBytes() <= roomBytes;
    }

    private static long shardBytes(Collection<HostedShard> hosted) {
        return hosted.stream()
                .filter(shard -> shard.phase != ShardPhase.FAILED)
                .mapToLong(shard -> shard.memoryBytes)
                .sum();
    }

    /** Lent memory that neither shards nor draft models take. */
    long spareBytes(Collection<HostedShard> hosted) {
        return room(shardBytes(hosted));
    }

    /** Whether it is time to look again though nothing has changed. */
    boolean due() {
        long now = time.monotonicMillis();
        return drafts.values().stream()
                .anyMatch(draft -> draft.failed && now >= draft.retryAtMillis);
    }

    private boolean wanted(
            HostedDraft draft, DesiredState desired, Collection<HostedShard> hosted) {
        boolean again = draft.failed && time.monotonicMillis() >= draft.retryAtMillis;
        return !again
                && hosted.contains(draft.shard)
                && draft.shard.phase == ShardPhase.SERVING
                && desired.shards().stream()
                        .filter(wish -> wish.key().equals(draft.shard.key()))
                        .map(DesiredShard::draft)
                        .anyMatch(wish ->
                                wish != null && wish.modelId().equals(draft.wish.modelId()));
    }

    private long room(long shardBytes) {
        long draftBytes = drafts.values().stream().mapToLong(HostedDraft::memoryBytes).sum();
        return options.lentBytes() - shardBytes - draftBytes;
    }

    private String tooLittle(HostedDraft draft) {
        return "%s needs %d MB of memory beside the shards here; lend more than %d MB"
                .formatted(
                        draft.wish.name(),
                        Math.ceilDiv(draft.neededBytes(), MEGABYTE),
                        options.lentBytes() / MEGABYTE);
    }

    private void fetch(HostedDraft draft) {
        drafts.put(draft.shard.key(), draft);
        Thread.ofVirtual()
                .name("fetch-draft")
                .start(() -> {
                    try {
                        ShardFetcher.FetchedDraft file =
                                fetcher.whole(draft.wish, draft.cancellation);
                        host.execute(() -> {
                            draft.fetched = file;
                            if (!current(draft)) {
                                file.stored().close();
                            }
                        });
                    } catch (StoreException e) {
                        failedLater(draft, String.valueOf(e.getMessage()));
                    } catch (CancellationException | InterruptedException e) {
                        LOG.debug("fetching {} was given up", draft.wish.modelId());
                    } catch (RuntimeException e) {
                        LOG.error("a fault of ours in fetching {}", draft.wish.modelId(), e);
                        failedLater(draft, "fetching met a fault of ours: " + e);
                    }
                });
    }

    private boolean current(HostedDraft draft) {
        return drafts.get(draft.shard.key()) == draft;
    }

    private void failedLater(HostedDraft draft, String why) {
        host.execute(() -> fail(draft, why));
    }

    private void fail(HostedDraft draft, String why) {
        if (current(draft)) {
            draft.failed = true;
            draft.retryAtMillis = time.monotonicMillis() + RETRY_MILLIS;
            draft.shard.draft.set(null);
            draft.shard.draftProblem = "%s: %s".formatted(draft.wish.name(), why);
            LOG.warn("no drafts for {}: {}", draft.shard.key().described(), why);
        }
    }

    private void load(HostedDraft draft, ShardFetcher.FetchedDraft file) {
        StageLoader.Loaded head = draft.shard.loaded.get();
        Vocabulary tokens = head == null ? null : head.stage().vocabulary();
        if (tokens == null) {
            throw new IllegalStateException("a draft model beside what is no head");
        }
        StageOptions room = options.draft(draft.kvCells);
        DraftModel model =
                new DraftModel(
                        draft.wish.modelId(),
                        () -> open(draft, file, tokens, room),
                        tokens.size(),
                        time);
        draft.model = model;
        model.launch();
        var _ =
                model.ready()
                        .whenComplete(
                                (_, fault) -> host.execute(() -> loaded(draft, model, fault)));
        var _ = model.lost().thenAccept(fault -> failedLater(draft, "a fault of ours: " + fault));
    }

    private void loaded(HostedDraft draft, DraftModel model, @Nullable Throwable fault) {
        if (fault != null) {
            fail(draft, String.valueOf(fault.getMessage()));
        } else if (current(draft)) {
            draft.shard.draft.set(model);
            draft.shard.draftProblem = "";
            LOG.info("{} drafts for {}", draft.wish.name(), draft.shard.key().described());
        }
    }

    /** On the draft model's thread. */
    private LoadedStage open(
            HostedDraft draft, ShardFetcher.FetchedDraft file, Vocabulary tokens, StageOptions room)
            throws StageException {
        Span all = file.blocks();
        StageLoader.Loaded loaded = loader.load(file.stored().path(), all, all.length(), room);
        draft.loaded.are(loaded);
        Vocabulary own = loaded.stage().vocabulary();
        String other = own == null ? "it has no tokens" : difference(tokens, own);
        if (!other.isEmpty()) {
            loaded.stage().stage().close();
            throw new StageException("it cannot guess for this model: " + other);
        }
        return loaded.stage();
    }

    /** Says that two models mean other things by their tokens; empty if they do not. */
    private static String difference(Vocabulary large, Vocabulary small) {
        int common = Math.min(large.size(), small.size());
        List<Integer> others = new ArrayList<>();
        for (int token = 0; token < common; token++) {
            if (!Arrays.equals(large.piece(token), small.piece(token))) {
                others.add(token);
            }
        }
        return others.size() > common / OTHER_ONE_IN
                ? "%d of %d tokens stand for other text, token %d first"
                        .formatted(others.size(), common, others.getFirst())
                : "";
    }

    private void end(HostedDraft draft, String why) {
        drafts.remove(draft.shard.key());
        draft.shard.draft.set(null);
        draft.shard.draftProblem = why;
        Thread.ofVirtual().name("release").start(draft::release);
    }

    /** Ends all of them, and waits for that. */
    void close() {
        List<HostedDraft> all = List.copyOf(drafts.values());
        drafts.clear();
        all.forEach(HostedDraft::release);
    }
}
