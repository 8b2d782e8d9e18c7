package coop.sahkar.deploy.lab.faults;

import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.TokenStream;
import coop.sahkar.deploy.server.judge.TokenRecorder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Concurrent clients that generate in a loop and check the results: every token once and in order,
 * and a text that also occurred without faults. Several texts may be valid, because sessions are
 * batched together and different rounding can flip a near tie. Diverged completions are kept for
 * verification.
 */
final class GenerationLoad {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int MAX_REPORTED_FAILURES = 5;

    private static final int MAX_DIVERGED_SAMPLES = 200;

    private final List<InferenceClient> clients;
    private final TokenRecorder recorder;
    private final String modelId;
    private final int concurrency;
    private final int tokens;
    private final Consumer<String> step;
    private final List<Thread> threads = new ArrayList<>();
    private final Map<Integer, List<String>> baselines = new TreeMap<>(); // guarded by this
    private final List<DivergedSample> divergedSamples = new ArrayList<>(); // guarded by this
    private Phase phase = Phase.BASELINE; // guarded by this
    private Counters counters = new Counters(); // guarded by this
    private long startedCompletions; // guarded by this
    private long receivedTokens; // guarded by this
    private volatile boolean stopped;

    /** The phases of a run. */
    enum Phase {
        /** No faults; every text is accepted as a baseline. */
        BASELINE,
        /** No faults; measures how often texts differ from the baselines anyway. */
        CONTROL,
        /** Faults are injected. */
        FAULTS
    }

    /**
     * A completion whose text did not occur in the baseline phase.
     *
     * @param request the request
     * @param baselineTexts the baseline texts for that request
     */
    record DivergedSample(
            InferenceRequest request,
            List<String> baselineTexts,
            String text,
            List<Integer> tokens) {
        DivergedSample {
            baselineTexts = List.copyOf(baselineTexts);
        }
    }

    /** The counters of one phase. */
    private static final class Counters {
        private final Map<Integer, Integer> finishedBy = new HashMap<>();
        private int finished;
        private int failed;
        private int outOfOrder;
        private int diverged;
        private final List<Double> pauseMillis = new ArrayList<>();
    }

    /**
     * The results of one phase.
     *
     * @param finished the completions that finished
     * @param failed the completions that failed
     * @param outOfOrder the completions with a missing, duplicated or reordered token
     * @param diverged the finished completions whose text is not a baseline
     * @param pauseMillis the longest pause of each completion
     */
    record PhaseResult(
            int finished, int failed, int outOfOrder, int diverged, List<Double> pauseMillis) {}

    /**
     * Creates the load.
     *
     * @param clients shared among the threads round-robin
     * @param tokens the maximum completion length
     * @param step receives messages about failed generations
     */
    GenerationLoad(
            List<InferenceClient> clients,
            TokenRecorder recorder,
            String modelId,
            int concurrency,
            int tokens,
            Consumer<String> step) {
        this.clients = clients;
        this.recorder = recorder;
        this.modelId = modelId;
        this.concurrency = concurrency;
        this.tokens = tokens;
        this.step = step;
    }

    void start() {
        for (int i = 0; i < concurrency; i++) {
            int clientIndex = i;
            threads.add(Thread.ofVirtual().name("reader-" + i).start(() -> runClient(clientIndex)));
        }
    }

    /** True if every client has finished this many completions in the current phase. */
    synchronized boolean hasCompleted(int completions) {
        return counters.finishedBy.size() == concurrency
                && counters.finishedBy.values().stream()
                        .allMatch(finished -> finished >= completions);
    }

    /** Starts the next phase and returns the results of the previous one. */
    synchronized PhaseResult enterPhase(Phase next) {
        PhaseResult result = snapshot();
        phase = next;
        counters = new Counters();
        return result;
    }

    private PhaseResult snapshot() {
        return new PhaseResult(
                counters.finished,
                counters.failed,
                counters.outOfOrder,
                counters.diverged,
                List.copyOf(counters.pauseMillis));
    }

    /** Lets every client finish its generation, and returns the results of the last phase. */
    PhaseResult stop() throws InterruptedException {
        stopped = true;
        for (Thread thread : threads) {
            thread.join();
        }
        synchronized (this) {
            return snapshot();
        }
    }

    /** The retained diverged completions of all phases. */
    synchronized List<DivergedSample> divergedSamples() {
        return List.copyOf(divergedSamples);
    }

    /** The number of completions that delivered at least one token, in all phases. */
    synchronized long startedCompletions() {
        return startedCompletions;
    }

    /** The number of tokens received, in all phases. */
    synchronized long receivedTokens() {
        return receivedTokens;
    }

    private void runClient(int clientIndex) {
        InferenceClient client = clients.get(clientIndex % clients.size());
        while (!stopped) {
            generate(client, clientIndex);
        }
    }

    private void generate(InferenceClient client, int clientIndex) {
        List<Integer> positions = new ArrayList<>();
        double longest = 0;
        long last = 0;
        try (TokenStream stream = client.stream(request(clientIndex))) {
            while (stream.hasNext()) {
                TextPiece piece = stream.next();
                long now = System.nanoTime();
                longest = last == 0 ? 0 : Math.max(longest, (now - last) / 1e6);
                last = now;
                for (int i = 0; i < piece.tokens(); i++) {
                    positions.add(piece.position() + i);
                }
            }
            onCompleted(clientIndex, stream.completion(), positions, longest);
        } catch (InferenceException e) {
            onFailed(e, positions.size());
        }
    }

    private InferenceRequest request(int clientIndex) {
        GenerationOptions greedy =
                GenerationOptions.builder()
                        .temperature(0)
                        .maxTokens(tokens)
                        .timeout(TIMEOUT)
                        .build();
        return InferenceRequest.prompt(modelId, prompt(clientIndex)).with(greedy);
    }

    /** A client's prompt; all have the same length. */
    static String prompt(int clientIndex) {
        return "Once upon a time there were %02d friends who".formatted(clientIndex + 2);
    }

    private synchronized void onCompleted(
            int clientIndex, Completion completion, List<Integer> positions, double longest) {
        counters.finished++;
        counters.finishedBy.merge(clientIndex, 1, Integer::sum);
        counters.pauseMillis.add(longest);
        count(positions.size());
        if (!isConsecutive(positions)) {
            counters.outOfOrder++;
        }
        List<String> baselineTexts = baselines.computeIfAbsent(clientIndex, _ -> new ArrayList<>());
        if (baselineTexts.contains(completion.text())) {
            return;
        }
        if (phase == Phase.BASELINE) {
            baselineTexts.add(completion.text());
            return;
        }
        counters.diverged++;
        if (divergedSamples.size() < MAX_DIVERGED_SAMPLES) {
            divergedSamples.add(
                    new DivergedSample(
                            request(clientIndex),
                            baselineTexts,
                            completion.text(),
                            recorder.tokensOf(completion)));
        }
    }

    private void count(int tokenCount) {
        receivedTokens += tokenCount;
        startedCompletions += tokenCount > 0 ? 1 : 0;
    }

    private synchronized void onFailed(InferenceException e, int tokenCount) {
        counters.failed++;
        count(tokenCount);
        if (counters.failed <= MAX_REPORTED_FAILURES) {
            step.accept(
                    "a generation failed after %d tokens: %s"
                            .formatted(tokenCount, e.getMessage()));
        }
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
