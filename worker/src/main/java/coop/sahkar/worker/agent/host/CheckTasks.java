package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CheckResult;
import coop.sahkar.proto.v1.CheckTask;
import coop.sahkar.worker.agent.control.AssignmentAdapter;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.stage.LayerProbe;
import coop.sahkar.worker.stage.StageException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Performs the leader's check tasks, each on a thread of its own. Thread-safe. */
final class CheckTasks {
    private static final Logger LOG = LoggerFactory.getLogger(CheckTasks.class);

    /** One as the subject of a check, and one as a witness. */
    private static final int MAX_TASKS = 2;

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(3);

    private final ShardProber prober;
    private final Supplier<List<HostedShard>> shards;
    private final Map<Long, Running> running = new TreeMap<>();
    private final List<Thread> threads = new ArrayList<>();

    /** Shards with a layer that adds nothing, for which that layer has been reported. */
    private final Set<HostedShard> reportedIdleLayer =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private record Running(Cancellation cancellation, CompletableFuture<CheckResult> result) {}

    CheckTasks(ShardProber prober, Supplier<List<HostedShard>> shards) {
        this.prober = prober;
        this.shards = shards;
    }

    /**
     * Starts the new tasks and cancels the missing ones. A result is sent again, in case its stream
     * broke.
     */
    synchronized void set(List<CheckTask> tasks, Consumer<CheckResult> results) {
        Map<Long, Running> previous = new TreeMap<>(running);
        running.clear();
        for (CheckTask task : tasks.stream().limit(MAX_TASKS).toList()) {
            Running known = previous.remove(task.getId());
            if (known == null) {
                running.put(task.getId(), start(task, results));
            } else {
                running.put(task.getId(), known);
                Optional.ofNullable(known.result().getNow(null)).ifPresent(results);
            }
        }
        previous.values().forEach(task -> task.cancellation().cancel());
    }

    private Running start(CheckTask task, Consumer<CheckResult> results) {
        Running started = new Running(new Cancellation(), new CompletableFuture<>());
        Thread thread =
                Thread.ofPlatform()
                        .name("check")
                        .daemon()
                        .start(() -> {
                            CheckResult result =
                                    perform(task, started.cancellation())
                                            .setId(task.getId())
                                            .build();
                            started.result().complete(result);
                            results.accept(result);
                        });
        threads.removeIf(old -> !old.isAlive());
        threads.add(thread);
        return started;
    }

    /**
     * Cancels all tasks, and waits for a limited time until none writes to the disk or computes.
     */
    synchronized void close() throws InterruptedException {
        set(List.of(), _ -> {});
        for (Thread thread : threads) {
            var _ = thread.join(CLOSE_TIMEOUT);
        }
    }

    private CheckResult.Builder perform(CheckTask task, Cancellation cancellation) {
        try {
            DesiredShard layers = AssignmentAdapter.download(task.getLayers());
            if (task.hasShard()) {
                prober.awaitIdle(cancellation); // a witness does not keep a verdict waiting
            }
            return task.hasShard()
                    ? trace(
                            new ShardKey(layers.key().modelId(), Wire.fromWire(task.getShard())),
                            layers.key().span(),
                            task.getSeed())
                    : result(
                            layers.key().span(),
                            prober.recompute(
                                    layers,
                                    probe -> probe.run(task.getSeed(), task.getInput(), Set.of()),
                                    cancellation));
        } catch (StageException | InterruptedException | RuntimeException e) {
            LOG.debug("a check has failed", e);
            return CheckResult.newBuilder().setFailure(String.valueOf(e.getMessage()));
        }
    }

    /**
     * Reports other layers than those asked for if they look wrong: after NaN, no layer can be
     * compared.
     */
    private CheckResult.Builder trace(ShardKey key, Span asked, long seed) throws StageException {
        HostedShard shard =
                shards.get().stream()
                        .filter(hosted -> hosted.key().equals(key))
                        .findFirst()
                        .orElse(null);
        LayerProbe probe = shard == null ? null : shard.probe;
        if (shard == null || probe == null) {
            throw new StageException("the shard cannot be probed");
        }
        Span layers = asked;
        LayerProbe.Trace trace = prober.trace(probe, seed, Set.of(layers.first()));
        OptionalInt suspect = trace.fingerprints().firstSuspect();
        if (suspect.isPresent()
                && (!trace.fingerprints().isFinite() || reportedIdleLayer.add(shard))) {
            layers =
                    ShardProber.unitOf(
                            Objects.requireNonNull(shard.fetched).manifest(),
                            ShardProber.layerOf(key.span(), suspect.getAsInt()));
            trace = prober.trace(probe, seed, Set.of(layers.first()));
        }
        return result(layers, trace.fingerprints().of(layers, key.span()))
                .setInput(trace.input(layers.first()));
    }

    private static CheckResult.Builder result(Span layers, Fingerprints fingerprints) {
        return CheckResult.newBuilder()
                .setLayers(Wire.toWire(layers))
                .setFingerprints(fingerprints.toBytes());
    }
}
