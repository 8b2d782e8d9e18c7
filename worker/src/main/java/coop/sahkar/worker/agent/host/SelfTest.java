package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.agent.reconcile.DesiredShard;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.engine.session.StageStats;
import coop.sahkar.worker.stage.LayerProbe;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageLostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tests a worker's own shards. After a load, a probe's fingerprints become the shard's baseline,
 * and a GPU's are compared with the CPU's for some layers. While the shard is in use, the probe is
 * repeated: that covers every layer, and needs no second copy of the weights. Thread-safe.
 */
public final class SelfTest {
    private static final Logger LOG = LoggerFactory.getLogger(SelfTest.class);

    private static final long MIN_INTERVAL_MILLIS = 30_000;

    /** A shard that has computed fewer rows since its last test waits for the longer interval. */
    private static final int BUSY_ROWS = 50 * Fingerprints.ROWS;

    private static final long LIGHT_USE_INTERVAL_MILLIS = 4 * 60_000;

    /** A fault is found within ten minutes, however slow the machine is. */
    private static final long MAX_INTERVAL_MILLIS = 8 * 60_000;

    /** Within those intervals, tests take at most one part in this many of the time. */
    private static final int TIME_PER_TEST = 100;

    /**
     * A GPU is compared with the CPU for this many units of layers after a load, and for one more
     * each day.
     */
    private static final int MAX_SAMPLES = 4;

    private static final long SAMPLE_INTERVAL_MILLIS = TimeUnit.DAYS.toMillis(1);

    /** The samples are copied on the disk; beyond the first, they have no more bytes than this. */
    private static final long MAX_SAMPLE_BYTES = 2L << 30;

    /**
     * The same kernels round in the same way, so a repeated probe has a tighter limit than the
     * CPU's.
     */
    private static final double BASELINE_LIMIT = 0.05;

    private static final int MAX_BASELINES = 16;
    private static final long SEED = 1;

    private final ShardProber prober;
    private final StageLoader loader;
    private final Time time;
    private final RandomGenerator random;

    /**
     * Outlives a shard, so that a reload does not make a faulty result the baseline. Guarded by
     * this.
     */
    private final SequencedMap<DesiredShard, Fingerprints> cpuBaselines = new LinkedHashMap<>();

    private final Map<HostedShard, LastTest> lastTests = new ConcurrentHashMap<>();
    private volatile String failure = "";

    /**
     * A loaded shard's last test.
     *
     * @param rows what the shard had computed by then
     */
    private record LastTest(
            Fingerprints baseline,
            long rows,
            long atMillis,
            long tookMillis,
            long sampledAtMillis) {}

    SelfTest(ShardProber prober, StageLoader loader, Time time, RandomGenerator random) {
        this.prober = prober;
        this.loader = loader;
        this.time = time;
        this.random = random;
    }

    /**
     * What the last failed test of a serving shard has found; empty if the pool has acted on it.
     */
    String failure() {
        return failure;
    }

    void onQuarantined() {
        failure = "";
    }

    /** Witnesses now judge this machine, and a baseline may date from the time of its fault. */
    synchronized void forgetBaselines() {
        cpuBaselines.clear();
    }

    /**
     * Returns what freshly loaded weights compute wrongly; empty if nothing, or if they cannot be
     * probed.
     */
    Optional<String> afterLoad(HostedShard shard, LayerProbe probe) {
        try {
            long startMillis = time.monotonicMillis();
            Fingerprints first = probe(probe.usesGpu() ? probe.withPrompt() : probe);
            long tookMillis = time.monotonicMillis() - startMillis;
            Fingerprints baseline = probe.usesGpu() ? first : cpuBaseline(shard, first);
            Optional<String> finding =
                    probe.usesGpu()
                            ? compareWithCpu(shard, probe, first, true)
                            : compareWithBaseline(shard, first, baseline);
            if (finding.isEmpty()) {
                lastTests.put(
                        shard, new LastTest(baseline, 0, startMillis, tookMillis, startMillis));
                shard.probe = probe;
                failure = "";
            } else if (!probe.usesGpu()) {
                failure = finding.get();
            }
            return finding;
        } catch (StageException e) {
            LOG.warn("{} cannot be tested: {}", shard.key().description(), e.getMessage());
            return Optional.empty();
        }
    }

    private synchronized Fingerprints cpuBaseline(HostedShard shard, Fingerprints first) {
        // The size of the KV cache decides on its type.
        DesiredShard key = new DesiredShard(shard.key(), shard.spec.kvCells(), List.of());
        Fingerprints baseline = cpuBaselines.computeIfAbsent(key, _ -> first);
        if (cpuBaselines.size() > MAX_BASELINES) {
            cpuBaselines.pollFirstEntry();
        }
        return baseline;
    }

    /**
     * True if a shard is due for a test.
     *
     * @param probeMillis the shortest time that a probe has taken
     * @param rows what it has computed since its last test
     */
    public static boolean isDue(long elapsedMillis, long probeMillis, long rows) {
        return rows > 0
                && elapsedMillis
                        >= Math.clamp(
                                TIME_PER_TEST * probeMillis,
                                rows < BUSY_ROWS ? LIGHT_USE_INTERVAL_MILLIS : MIN_INTERVAL_MILLIS,
                                MAX_INTERVAL_MILLIS);
    }

    /**
     * Returns one of the hosted shards that is due for a test, and forgets all others than these.
     */
    Optional<HostedShard> due(List<HostedShard> hosted) {
        lastTests.keySet().retainAll(hosted);
        return hosted.stream()
                .filter(shard -> {
                    LastTest last = lastTests.get(shard);
                    return last != null
                            && shard.phase == ShardPhase.SERVING
                            && isDue(
                                    time.monotonicMillis() - last.atMillis(),
                                    last.tookMillis(),
                                    rowsComputed(shard) - last.rows());
                })
                .findFirst();
    }

    private static long rowsComputed(HostedShard shard) {
        StageStats stats = shard.stats();
        return stats == null ? 0 : stats.rowsComputed();
    }

    /** Tests a serving shard, and returns what it computes wrongly. */
    Optional<String> repeat(HostedShard shard) {
        LastTest last = lastTests.get(shard);
        LayerProbe probe = shard.probe;
        if (last == null || probe == null) {
            return Optional.empty();
        }
        long startMillis = time.monotonicMillis();
        boolean samples =
                probe.usesGpu() && startMillis - last.sampledAtMillis() >= SAMPLE_INTERVAL_MILLIS;
        long rows = rowsComputed(shard);
        Optional<String> finding = Optional.empty();
        try {
            prober.awaitIdle(shard.cancellation);
            LayerProbe repeated = repeatsPrompt(probe) ? probe.withPrompt() : probe;
            // A single flipped bit does not recur, and is no reason to move layers for an hour.
            if (compareWithBaseline(shard, probe(repeated), last.baseline()).isPresent()) {
                finding = compareWithBaseline(shard, probe(repeated), last.baseline());
            }
        } catch (StageException
                | StageLostException
                | CancellationException
                | InterruptedException e) {
            LOG.debug("{} was not tested: {}", shard.key().description(), e.getMessage());
        }
        lastTests.replace(
                shard,
                new LastTest(
                        last.baseline(),
                        rows,
                        startMillis,
                        Math.min(last.tookMillis(), time.monotonicMillis() - startMillis),
                        samples ? startMillis : last.sampledAtMillis()));
        if (samples && finding.isEmpty()) {
            finding = compareWithCpu(shard, probe, last.baseline(), false);
        }
        finding.ifPresent(found -> {
            failure = found;
            if (probe.usesGpu()) {
                loader.rejectGpu(found);
            }
        });
        return finding;
    }

    /** Beside a serving shard, the GPU has no room for a second buffer of uploaded experts. */
    private static boolean repeatsPrompt(LayerProbe probe) {
        return probe.usesGpu() && !probe.uploadsWeights();
    }

    private Fingerprints probe(LayerProbe probe) throws StageException {
        return prober.trace(probe, SEED, Set.of()).fingerprints();
    }

    private static Optional<String> compareWithBaseline(
            HostedShard shard, Fingerprints actual, Fingerprints baseline) {
        return finding(
                shard.key(), actual.compare(baseline), BASELINE_LIMIT, "its earlier results");
    }

    private Optional<String> compareWithCpu(
            HostedShard shard, LayerProbe probe, Fingerprints all, boolean afterLoad) {
        List<Span> units = sample(shard, all, afterLoad ? MAX_SAMPLES : 1);
        UnaryOperator<LayerProbe> shape =
                afterLoad || repeatsPrompt(probe)
                        ? LayerProbe::withPrompt
                        : UnaryOperator.identity();
        try {
            LayerProbe.Trace trace =
                    prober.trace(
                            shape.apply(probe),
                            SEED,
                            units.stream().map(Span::first).collect(Collectors.toSet()));
            for (Span unit : units) {
                DesiredShard layers =
                        new DesiredShard(new ShardKey(shard.key().modelId(), unit), 0, List.of());
                Fingerprints onCpu =
                        prober.recompute(
                                layers,
                                cpu ->
                                        shape.apply(cpu)
                                                .run(SEED, trace.input(unit.first()), Set.of()),
                                shard.cancellation);
                Fingerprints.Difference difference =
                        trace.fingerprints().of(unit, shard.key().span()).compare(onCpu);
                shard.differenceFromCpu =
                        OptionalDouble.of(
                                Math.max(shard.differenceFromCpu.orElse(0), difference.share()));
                Optional<String> finding =
                        finding(layers.key(), difference, Fingerprints.LIMIT, "the CPU");
                if (finding.isPresent()) {
                    return finding;
                }
            }
        } catch (StageException e) {
            LOG.warn(
                    "{} was not compared with the CPU: {}",
                    shard.key().description(),
                    e.getMessage());
        } catch (CancellationException | InterruptedException e) {
            LOG.debug("testing {} was cancelled", shard.key().description());
        }
        return Optional.empty();
    }

    /**
     * Chooses a suspect unit first. After a load the last one follows, which is the likeliest to be
     * on the GPU.
     */
    private List<Span> sample(HostedShard shard, Fingerprints all, int count) {
        ShardFetcher.Fetched fetched = Objects.requireNonNull(shard.fetched);
        Span span = shard.key().span();
        List<Integer> layers =
                new ArrayList<>(IntStream.range(span.first(), span.end()).boxed().toList());
        Collections.shuffle(layers, random);
        if (count > 1) {
            layers.addFirst(span.end() - 1);
            all.firstSuspect()
                    .ifPresent(index -> layers.addFirst(ShardProber.layerOf(span, index)));
        }
        List<Span> units =
                new ArrayList<>(
                        layers.stream()
                                .map(layer -> ShardProber.unitOf(fetched.manifest(), layer))
                                .distinct()
                                .filter(unit ->
                                        fetched.footprint().weightBytes(unit)
                                                <= Limits.MAX_CHECK_BYTES)
                                .limit(count)
                                .toList());
        while (units.size() > 1
                && units.stream().skip(1).mapToLong(fetched.footprint()::weightBytes).sum()
                        > MAX_SAMPLE_BYTES) {
            units.removeLast();
        }
        return units;
    }

    private static Optional<String> finding(
            ShardKey layers, Fingerprints.Difference difference, double limit, String reference) {
        return difference.share() > limit
                ? Optional.of(
                        "a self-test against %s found %s in layer %d of %s"
                                .formatted(
                                        reference,
                                        difference.describe(),
                                        ShardProber.layerOf(layers.span(), difference.index()),
                                        layers.modelId().replaceFirst("@.*", "")))
                : Optional.empty();
    }
}
