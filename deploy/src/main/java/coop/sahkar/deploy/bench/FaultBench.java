package coop.sahkar.deploy.bench;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.deploy.judge.CompletionVerifier;
import coop.sahkar.deploy.judge.Verdict;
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
 * Strikes workers in the middle of answers, head, middle and tail in turn, and measures how long
 * the reader waits and whether the text is what it would have been.
 */
public final class FaultBench implements AutoCloseable {
    /** Of the first answer, whose length in seconds nobody knows. */
    private static final Duration TIMEOUT = Duration.ofMinutes(10);

    /** A struck answer may take as many times as long as an unbroken one, and a while beside. */
    private static final int SLOWER = 5;

    private static final Duration REPAIR = Duration.ofSeconds(90);

    /** Until the JVMs have compiled what a token passes through. */
    private static final int WARM_UP_RUNS = 12;

    /** Large models take their time, and leave the JVMs enough of it. */
    private static final long WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(40);

    /** A blow falls at any moment of a token's way round the ring, which takes so long at least. */
    private static final long LEAST_LATER_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    /** Besides one for each that is felt, so many blows may come too late. */
    private static final int MOST_LATE = 10;

    /** More rows than these computed again by stages that stayed are worth a word. */
    private static final int FEW_ROWS = 8;

    private final DemoPool pool;
    private final InferenceClient client;
    private final ManagedChannel channel;
    private final FaultPrompt story;
    private final FaultType blow;
    private final int tokens;
    private final RandomGenerator random;
    private final Consumer<String> step;

    /** What may happen to a worker. */
    public enum FaultType {
        /** Its process is killed. */
        KILL,
        /** Its process is told to leave, as by Ctrl-C. */
        LEAVE,
        /** Its process is stopped, and keeps its connections. */
        STOP,
        /** What it sends to the next stage is lost; behind the tail comes the head. */
        CUT
    }

    /** A reader's silence, from one token to the next. */
    private record Gap(long beganNanos, long endedNanos) {
        static final Gap NONE = new Gap(0, 0);

        Gap orLonger(Gap other) {
            return other.nanos() > nanos() ? other : this;
        }

        long nanos() {
            return endedNanos - beganNanos;
        }
    }

    /** An answer as its reader saw it; without a completion if it broke off. */
    private record Generation(
            Optional<Completion> completion, List<Integer> positions, List<Gap> gaps) {
        String text() {
            return completion.map(Completion::text).orElse("");
        }

        /** The longest silence that ended after that moment. */
        Gap longestSince(long nanos) {
            return gaps.stream()
                    .filter(gap -> gap.endedNanos() - nanos > 0)
                    .reduce(Gap.NONE, Gap::orLonger);
        }

        double pauseMillis() {
            return gaps.stream().reduce(Gap.NONE, Gap::orLonger).nanos() / 1e6;
        }
    }

    /** Whom to strike, after which token, and so long after that. */
    private record Plan(int stage, int afterTokens, long laterNanos) {}

    /** A blow that has fallen, on a stage of the route as it was then. */
    private record Injection(long nanos, List<RouteStage> route, String worker) {}

    /**
     * @param pool serves the model twice over
     * @param story that answers go on with
     * @param tokens of each answer
     * @param step is told what is done next
     */
    public FaultBench(
            DemoPool pool,
            InferenceClient client,
            FaultPrompt story,
            FaultType blow,
            int tokens,
            RandomGenerator random,
            Consumer<String> step) {
        this.pool = pool;
        this.client = client;
        this.channel = NettyChannelBuilder.forTarget(pool.address()).usePlaintext().build();
        this.story = story;
        this.blow = blow;
        this.tokens = tokens;
        this.random = random;
        this.step = step;
    }

    /**
     * Runs it; a few seconds for each blow, until the struck worker is back.
     *
     * @param blows how many
     * @param most time after which no more fall
     * @param contextTokens about how many tokens the prompt has
     * @param stages of a route
     */
    public FaultReport run(int blows, Duration most, int contextTokens, int stages)
            throws InterruptedException {
        long begun = System.nanoTime();
        InferenceRequest asked = asked(contextTokens);
        step.accept("warming up");
        Generation calm = generate(asked, null);
        for (int i = 0; i < WARM_UP_RUNS && System.nanoTime() - begun < WARM_UP_NANOS; i++) {
            calm = generate(asked, null);
        }
        long answerNanos = calm.gaps().stream().mapToLong(Gap::nanos).sum();
        InferenceRequest patient =
                asked.with(greedy(tokens, REPAIR.plusNanos(SLOWER * answerNanos)));
        int answer = calm.positions().size();
        if (answer < 4) {
            throw new BenchException(
                    "The model ends its answer after %d tokens; there is no middle to strike in."
                            .formatted(answer));
        }
        List<FaultReport.Trial> strikes = new ArrayList<>();
        int late = 0;
        while (strikes.size() < blows
                && late < MOST_LATE + blows
                && System.nanoTime() - begun < most.toNanos()) {
            int after = 1 + random.nextInt(answer - 2);
            long later = random.nextLong(Math.max(LEAST_LATER_NANOS, answerNanos / answer));
            Plan plan = new Plan(strikes.size() % stages, after, later);
            FaultReport.Trial strike = strike(patient, plan, calm);
            if (strike.felt()) {
                strikes.add(strike);
            } else {
                late++;
            }
            step.accept("%d of %d: %s".formatted(strikes.size(), blows, inWords(strike)));
        }
        return new FaultReport(
                blow.name(),
                calm.positions().getFirst(),
                calm.pauseMillis(),
                late,
                targets(stages),
                strikes);
    }

    private List<String> targets(int stages) {
        List<String> targets = new ArrayList<>();
        for (int stage = 0; stage < stages; stage++) {
            String name = name(stage, stages);
            String next = name((stage + 1) % stages, stages);
            targets.add(blow == FaultType.CUT ? name + " → " + next : name);
        }
        return targets;
    }

    private static String name(int stage, int stages) {
        return stage == 0 ? "head" : stage == stages - 1 ? "tail" : "middle";
    }

    private static String inWords(FaultReport.Trial strike) {
        StringBuilder words = new StringBuilder();
        words.append(
                "stage %d after %d tokens, noticed in %.0f ms, pause %.0f ms"
                        .formatted(
                                strike.stage(),
                                strike.afterTokens(),
                                strike.noticedMillis(),
                                strike.pauseMillis()));
        if (strike.survivorRows() > FEW_ROWS) {
            words.append(", %d rows again".formatted(strike.survivorRows()));
        }
        words.append(strike.felt() ? "" : ", too late to be felt");
        if (!(strike.verdict() instanceof Verdict.Same)) {
            words.append(", it ").append(strike.verdict().inWords());
        }
        words.append(strike.finished() && strike.once() ? "" : ", not whole");
        return words.toString();
    }

    private FaultReport.Trial strike(InferenceRequest asked, Plan plan, Generation calm)
            throws InterruptedException {
        pool.awaitSpares();
        pool.awaitIdle();
        RecomputedRows before = RecomputedRows.of(pool);
        CompletableFuture<Injection> fallen = new CompletableFuture<>();
        Generation heard =
                generate(
                        asked,
                        (stream, pieces) -> {
                            if (pieces == plan.afterTokens()) {
                                List<RouteStage> route = stream.answering().orElseThrow().route();
                                Thread.startVirtualThread(() -> fall(plan, route, fallen));
                            }
                        });
        Injection fall = fallen.join();
        List<RepairStatus> repairs = repairsSince(fall.nanos());
        Gap gap = heard.longestSince(fall.nanos());
        double noticed = noticedMillis(gap, repairs);
        if (blow == FaultType.CUT) {
            pool.mend(); // over a cut link nobody hears that the session is over
        }
        pool.awaitIdle();
        RecomputedRows again = RecomputedRows.of(pool).since(before);
        long survivors = again.ofSurvivors(fall.route(), lost(fall, repairs));
        heal(fall.worker());
        return new FaultReport.Trial(
                plan.stage(),
                plan.afterTokens(),
                heard.completion().isPresent(),
                consecutive(heard.positions()),
                judge(asked, calm, heard),
                gap.nanos() / 1e6,
                noticed,
                repairs.size(),
                survivors,
                again.all() - survivors,
                repairs.isEmpty() ? "" : repairs.getLast().getCause());
    }

    /** The pool is whole again and tells how likely each token was. */
    private Verdict judge(InferenceRequest asked, Generation calm, Generation heard) {
        return heard.completion()
                .map(answer -> new CompletionVerifier(channel).judge(asked, calm.text(), answer))
                .orElseGet(Verdict.Same::new); // there is no text to be judged
    }

    private void fall(Plan plan, List<RouteStage> route, CompletableFuture<Injection> fallen) {
        String worker = route.get(plan.stage()).workerId();
        String next = route.get((plan.stage() + 1) % route.size()).workerId();
        LockSupport.parkNanos(plan.laterNanos());
        long nanos = System.nanoTime();
        try {
            switch (blow) {
                case KILL -> pool.kill(worker);
                case LEAVE -> pool.dismiss(worker);
                case STOP -> pool.pause(worker);
                case CUT -> pool.cut(worker, next);
            }
            fallen.complete(new Injection(nanos, route, worker));
        } catch (RuntimeException e) {
            fallen.completeExceptionally(e);
        }
    }

    private void heal(String worker) throws InterruptedException {
        switch (blow) {
            case KILL -> pool.revive(worker);
            case LEAVE -> {
                pool.awaitGone(worker);
                pool.revive(worker);
            }
            case STOP -> pool.resume(worker);
            case CUT -> {} // it was in good health
        }
    }

    /** The questions for other routes since then, newest first. */
    private List<RepairStatus> repairsSince(long nanos) {
        long sinceMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - nanos);
        return pool.repairs().stream()
                .filter(repair -> repair.getAgoMillis() <= sinceMillis)
                .toList();
    }

    /** The part of a silence before the first question. */
    private static double noticedMillis(Gap gap, List<RepairStatus> newestFirst) {
        if (newestFirst.isEmpty()) {
            return 0;
        }
        double agoMillis = (System.nanoTime() - gap.beganNanos()) / 1e6;
        double noticed = agoMillis - newestFirst.getLast().getAgoMillis();
        return Math.clamp(noticed, 0, gap.nanos() / 1e6);
    }

    /** Whom the blow took away, and whom heads took for lost. */
    private Set<String> lost(Injection fall, List<RepairStatus> repairs) {
        Set<String> lost = new TreeSet<>();
        repairs.forEach(repair -> lost.addAll(repair.getLostWorkersList()));
        if (blow != FaultType.CUT) {
            lost.add(fall.worker());
        }
        return lost;
    }

    private interface TokenListener {
        void heard(TokenStream stream, int pieces);
    }

    private Generation generate(InferenceRequest asked, @Nullable TokenListener watcher) {
        List<Integer> positions = new ArrayList<>();
        List<Gap> gaps = new ArrayList<>();
        long last = 0;
        Optional<Completion> completion = Optional.empty();
        try (TokenStream stream = client.stream(asked)) {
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
                if (watcher != null) {
                    watcher.heard(stream, positions.size());
                }
            }
            completion = Optional.of(stream.completion());
        } catch (InferenceException e) {
            step.accept("an answer failed: " + e.getMessage());
        }
        return new Generation(completion, positions, gaps);
    }

    private static GenerationOptions greedy(int most, Duration timeout) {
        return GenerationOptions.builder().temperature(0).maxTokens(most).timeout(timeout).build();
    }

    /** A prompt of about so many tokens. */
    private InferenceRequest asked(int contextTokens) {
        int one = tokensOf(1);
        double each = Math.max(1, (tokensOf(11) - one) / 10.0);
        long sentences = 1 + Math.round((contextTokens - one) / each);
        return request((int) Math.max(1, sentences), tokens);
    }

    private int tokensOf(int sentences) {
        return client.complete(request(sentences, 1)).usage().promptTokens();
    }

    private InferenceRequest request(int sentences, int most) {
        return story.request(pool.modelId(), sentences).with(greedy(most, TIMEOUT));
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }

    private static boolean consecutive(List<Integer> positions) {
        for (int i = 1; i < positions.size(); i++) {
            if (positions.get(i) != positions.get(i - 1) + 1) {
                return false;
            }
        }
        return true;
    }
}
