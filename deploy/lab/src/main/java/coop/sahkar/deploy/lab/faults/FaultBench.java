package coop.sahkar.deploy.lab.faults;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.deploy.server.judge.CompletionVerifier;
import coop.sahkar.deploy.server.judge.TokenRecorder;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.v1.RepairStatus;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Injects faults into workers during generation (head, middle and tail in turn), and measures the
 * stall that the client sees and whether the text matches the baseline.
 */
public final class FaultBench implements AutoCloseable {
    /** The timeout of the first generation, whose duration is unknown. */
    private static final Duration TIMEOUT = Duration.ofMinutes(10);

    /**
     * A generation with a fault may take this many times as long as the baseline, plus {@link
     * #REPAIR_ALLOWANCE}.
     */
    private static final int MAX_SLOWDOWN = 5;

    private static final Duration REPAIR_ALLOWANCE = Duration.ofSeconds(90);

    /** Enough for the JIT to compile the token path. */
    private static final int WARM_UP_RUNS = 12;

    /** Limits the warm-up for large models, whose runs give the JIT enough time anyway. */
    private static final long WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(40);

    /**
     * A fault is delayed by a random part of one token's round trip, which is taken to be at least
     * this long.
     */
    private static final long MIN_JITTER_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /**
     * How many faults may come too late to have an effect, in addition to one per requested fault.
     */
    private static final int MAX_LATE_FAULTS = 10;

    /** Rows recomputed by surviving stages are reported above this count. */
    private static final int RECOMPUTED_ROWS_THRESHOLD = 8;

    private final DemoPool pool;
    private final TokenRecorder recorder = new TokenRecorder();
    private final InferenceClient client;
    private final ManagedChannel channel;
    private final FaultPrompt promptStyle;
    private final FaultType faultType;
    private final int tokens;
    private final RandomGenerator random;
    private final Consumer<String> step;

    /** The kinds of injected faults. The constant names appear in JSON output. */
    public enum FaultType {
        /** The worker is killed with SIGKILL. */
        KILL,
        /** The worker drains on SIGTERM, as on Ctrl-C. */
        LEAVE,
        /** The worker is suspended with SIGSTOP; its connections stay open. */
        STOP,
        /** The worker's traffic to the next stage (from the tail, to the head) is dropped. */
        CUT
    }

    /** The interval between two consecutive tokens at the client. */
    private record Gap(long startNanos, long endNanos) {
        static final Gap NONE = new Gap(0, 0);

        Gap orLonger(Gap other) {
            return other.nanos() > nanos() ? other : this;
        }

        long nanos() {
            return endNanos - startNanos;
        }
    }

    /** A generation as the client observed it; the completion is empty if it failed. */
    private record Generation(
            Optional<Completion> completion, List<Integer> positions, List<Gap> gaps) {
        String text() {
            return completion.map(Completion::text).orElse("");
        }

        /** The longest gap that ended after the given time. */
        Gap longestSince(long nanos) {
            return gaps.stream()
                    .filter(gap -> gap.endNanos() - nanos > 0)
                    .reduce(Gap.NONE, Gap::orLonger);
        }

        double pauseMillis() {
            return gaps.stream().reduce(Gap.NONE, Gap::orLonger).nanos() / 1e6;
        }
    }

    /** Which stage to hit, after how many tokens, and with what additional delay. */
    private record Plan(int stage, int afterTokens, long delayNanos) {}

    /** An injected fault: its time, the route at that time, and the affected worker. */
    private record Injection(long nanos, List<RouteStage> route, String worker) {}

    /**
     * Creates the benchmark.
     *
     * @param pool a pool with two replicas of every shard
     * @param promptStyle the kind of prompt
     * @param tokens the maximum completion length
     * @param step receives progress messages
     */
    public FaultBench(
            DemoPool pool,
            FaultPrompt promptStyle,
            FaultType faultType,
            int tokens,
            RandomGenerator random,
            Consumer<String> step) {
        this.pool = pool;
        this.client = recorder.client(List.of(pool.address()), pool.time());
        this.channel = NettyChannelBuilder.forTarget(pool.address()).usePlaintext().build();
        this.promptStyle = promptStyle;
        this.faultType = faultType;
        this.tokens = tokens;
        this.random = random;
        this.step = step;
    }

    /**
     * Runs the benchmark; each fault takes a few seconds, until its worker has recovered.
     *
     * @param faults the number of faults
     * @param timeLimit the time after which no further fault is injected
     * @param contextTokens the approximate prompt length
     * @param stages the number of stages in a route
     */
    public FaultReport run(int faults, Duration timeLimit, int contextTokens, int stages)
            throws InterruptedException {
        long startNanos = System.nanoTime();
        InferenceRequest request = requestOfLength(contextTokens);
        step.accept("warming up");
        Generation baseline = generate(request, null);
        for (int i = 0; i < WARM_UP_RUNS && System.nanoTime() - startNanos < WARM_UP_NANOS; i++) {
            baseline = generate(request, null);
        }
        long baselineNanos = baseline.gaps().stream().mapToLong(Gap::nanos).sum();
        InferenceRequest withTimeout =
                request.with(
                        greedy(tokens, REPAIR_ALLOWANCE.plusNanos(MAX_SLOWDOWN * baselineNanos)));
        int baselineTokens = baseline.positions().size();
        if (baselineTokens < 4) {
            throw new BenchException(
                    "The model stops after %d tokens, which is too short to inject a fault midway."
                            .formatted(baselineTokens));
        }
        List<FaultReport.Trial> trials = new ArrayList<>();
        int late = 0;
        while (trials.size() < faults
                && late < MAX_LATE_FAULTS + faults
                && System.nanoTime() - startNanos < timeLimit.toNanos()) {
            int after = 1 + random.nextInt(baselineTokens - 2);
            long delayNanos =
                    random.nextLong(Math.max(MIN_JITTER_NANOS, baselineNanos / baselineTokens));
            Plan plan = new Plan(trials.size() % stages, after, delayNanos);
            FaultReport.Trial trial = runTrial(withTimeout, plan, baseline);
            if (trial.hadEffect()) {
                trials.add(trial);
            } else {
                late++;
            }
            step.accept("%d of %d: %s".formatted(trials.size(), faults, describe(trial)));
        }
        return new FaultReport(
                faultType.name(),
                baseline.positions().getFirst(),
                baseline.pauseMillis(),
                late,
                targets(stages),
                trials);
    }

    private List<String> targets(int stages) {
        List<String> targets = new ArrayList<>();
        for (int stage = 0; stage < stages; stage++) {
            String name = stageName(stage, stages);
            String next = stageName((stage + 1) % stages, stages);
            targets.add(faultType == FaultType.CUT ? name + " → " + next : name);
        }
        return targets;
    }

    private static String stageName(int stage, int stages) {
        return stage == 0 ? "head" : stage == stages - 1 ? "tail" : "middle";
    }

    private static String describe(FaultReport.Trial trial) {
        StringBuilder text = new StringBuilder();
        text.append(
                "stage %d after %d tokens, detected in %.0f ms, pause %.0f ms"
                        .formatted(
                                trial.stage(),
                                trial.afterTokens(),
                                trial.detectionMillis(),
                                trial.pauseMillis()));
        if (trial.survivorRows() > RECOMPUTED_ROWS_THRESHOLD) {
            text.append(", %d rows recomputed".formatted(trial.survivorRows()));
        }
        text.append(trial.hadEffect() ? "" : ", too late to have an effect");
        if (!(trial.verdict() instanceof Verdict.Same)) {
            text.append(", the text ").append(trial.verdict().describe());
        }
        text.append(trial.finished() && trial.exactlyOnce() ? "" : ", incomplete");
        return text.toString();
    }

    private FaultReport.Trial runTrial(InferenceRequest request, Plan plan, Generation baseline)
            throws InterruptedException {
        pool.awaitReplicas();
        pool.awaitIdle();
        RecomputedRows before = RecomputedRows.of(pool);
        CompletableFuture<Injection> injected = new CompletableFuture<>();
        Generation generation =
                generate(
                        request,
                        (stream, receivedTokens) -> {
                            if (receivedTokens == plan.afterTokens()) {
                                List<RouteStage> route = stream.answering().orElseThrow().route();
                                Thread.startVirtualThread(() -> inject(plan, route, injected));
                            }
                        });
        Injection injection = injected.join();
        List<RepairStatus> repairs = repairsSince(injection.nanos());
        Gap gap = generation.longestSince(injection.nanos());
        double detection = detectionMillis(gap, repairs);
        if (faultType == FaultType.CUT) {
            pool.healNetwork(); // The end of the session cannot be delivered over a cut link.
        }
        pool.awaitIdle();
        RecomputedRows recomputed = RecomputedRows.of(pool).since(before);
        long survivors = recomputed.ofSurvivors(injection.route(), lostWorkers(injection, repairs));
        heal(injection.worker());
        return new FaultReport.Trial(
                plan.stage(),
                plan.afterTokens(),
                generation.completion().isPresent(),
                isConsecutive(generation.positions()),
                judge(request, baseline, generation),
                gap.nanos() / 1e6,
                detection,
                repairs.size(),
                survivors,
                recomputed.total() - survivors,
                repairs.isEmpty() ? "" : repairs.getLast().getCause());
    }

    /** Verifies the completion on the recovered pool. */
    private Verdict judge(InferenceRequest request, Generation baseline, Generation generation) {
        return generation
                .completion()
                .map(completion ->
                        new CompletionVerifier(channel)
                                .judge(
                                        request,
                                        baseline.text(),
                                        completion.text(),
                                        recorder.tokensOf(completion)))
                .orElseGet(Verdict.Same::new); // A failed generation has no text to judge.
    }

    private void inject(Plan plan, List<RouteStage> route, CompletableFuture<Injection> injected) {
        String worker = route.get(plan.stage()).workerId();
        String next = route.get((plan.stage() + 1) % route.size()).workerId();
        LockSupport.parkNanos(plan.delayNanos());
        long nanos = System.nanoTime();
        try {
            switch (faultType) {
                case KILL -> pool.kill(worker);
                case LEAVE -> pool.terminate(worker);
                case STOP -> pool.pause(worker);
                case CUT -> pool.dropTraffic(worker, next);
            }
            injected.complete(new Injection(nanos, route, worker));
        } catch (RuntimeException e) {
            injected.completeExceptionally(e);
        }
    }

    private void heal(String worker) throws InterruptedException {
        switch (faultType) {
            case KILL -> pool.restart(worker);
            case LEAVE -> {
                pool.awaitExit(worker);
                pool.restart(worker);
            }
            case STOP -> pool.resume(worker);
            case CUT -> {} // The worker itself was healthy.
        }
    }

    /** The route repairs requested since the given time, newest first. */
    private List<RepairStatus> repairsSince(long nanos) {
        long sinceMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos);
        return pool.repairs().stream()
                .filter(repair -> repair.getAgoMillis() <= sinceMillis)
                .toList();
    }

    /** The part of a gap before the first repair request. */
    private static double detectionMillis(Gap gap, List<RepairStatus> newestFirst) {
        if (newestFirst.isEmpty()) {
            return 0;
        }
        double agoMillis = (System.nanoTime() - gap.startNanos()) / 1e6;
        double detection = agoMillis - newestFirst.getLast().getAgoMillis();
        return Math.clamp(detection, 0, gap.nanos() / 1e6);
    }

    /** The worker that the fault removed, plus those that heads reported as lost. */
    private Set<String> lostWorkers(Injection injection, List<RepairStatus> repairs) {
        Set<String> lost = new TreeSet<>();
        repairs.forEach(repair -> lost.addAll(repair.getLostWorkersList()));
        if (faultType != FaultType.CUT) {
            lost.add(injection.worker());
        }
        return lost;
    }

    private interface TokenListener {
        void onTokens(TokenStream stream, int receivedTokens);
    }

    private Generation generate(InferenceRequest request, @Nullable TokenListener listener) {
        List<Integer> positions = new ArrayList<>();
        List<Gap> gaps = new ArrayList<>();
        long last = 0;
        Optional<Completion> completion = Optional.empty();
        try (TokenStream stream = client.stream(request)) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                long now = System.nanoTime();
                if (last != 0) {
                    gaps.add(new Gap(last, now));
                }
                last = now;
                for (int i = 0; i < piece.tokens(); i++) {
                    positions.add(piece.position() + i);
                }
                if (listener != null) {
                    listener.onTokens(stream, positions.size());
                }
            }
            completion = Optional.of(stream.completion());
        } catch (InferenceException e) {
            step.accept("a generation failed: " + e.getMessage());
        }
        return new Generation(completion, positions, gaps);
    }

    private static GenerationOptions greedy(int maxTokens, Duration timeout) {
        return GenerationOptions.builder()
                .temperature(0)
                .maxTokens(maxTokens)
                .timeout(timeout)
                .build();
    }

    /** Builds a request whose prompt has about this many tokens. */
    private InferenceRequest requestOfLength(int contextTokens) {
        int firstTokens = promptTokens(1);
        double tokensPerSentence = Math.max(1, (promptTokens(11) - firstTokens) / 10.0);
        long sentences = 1 + Math.round((contextTokens - firstTokens) / tokensPerSentence);
        return request((int) Math.max(1, sentences), tokens);
    }

    private int promptTokens(int sentences) {
        return client.complete(request(sentences, 1)).usage().promptTokens();
    }

    private InferenceRequest request(int sentences, int maxTokens) {
        return promptStyle.request(pool.modelId(), sentences).with(greedy(maxTokens, TIMEOUT));
    }

    @Override
    public void close() {
        client.close();
        channel.shutdownNow();
    }

    private static boolean isConsecutive(List<Integer> positions) {
        for (int i = 1; i < positions.size(); i++) {
            if (positions.get(i) != positions.get(i - 1) + 1) {
                return false;
            }
        }
        return true;
    }
}
