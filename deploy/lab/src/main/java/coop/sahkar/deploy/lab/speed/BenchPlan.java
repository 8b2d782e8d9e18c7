package coop.sahkar.deploy.lab.speed;

/**
 * The parameters of the chain benchmark. The component names are JSON keys.
 *
 * @param shape a preset of random-weight models
 * @param stages the number of workers in the chain
 * @param threads threads of each worker, and of the single-process baseline
 * @param promptTokens the approximate length of the long prompt
 * @param tokens tokens generated per run
 * @param sessions the number of concurrent sessions, compared with a single one
 * @param delayMillis the latency added to each message between two workers
 * @param rounds repetitions of all measurements, each with {@value #DECODES} decode pairs
 */
public record BenchPlan(
        String shape,
        int stages,
        int threads,
        int promptTokens,
        int tokens,
        int sessions,
        int delayMillis,
        int rounds) {
    /** Generations of the chain per round, each paired with one of the baseline. */
    static final int DECODES = 5;

    /** The weight bytes that one generation may read: about two seconds on a CPU. */
    public static final long DECODE_BUDGET_BYTES = 20_000_000_000L;

    /** The same budget for the long prompt, whose tokens are batched: about eight seconds. */
    public static final long PREFILL_BUDGET_BYTES = 200_000_000_000L;

    /** Runs with all sessions per round, each paired with a single-session run. */
    static final int CONCURRENT_RUNS = 3;

    /** The positions reserved for a short prompt; the gateway knows its bytes, not its tokens. */
    private static final int SHORT_PROMPT_POSITIONS = 320;

    /**
     * An upper bound on the long prompt's bytes per token. Its session is reserved by bytes, and
     * may still appear in the workers' last reports when the concurrent sessions start.
     */
    private static final int MAX_BYTES_PER_TOKEN = 8;

    /**
     * The size of every KV cache, including the baseline's. It is no larger than needed, because a
     * larger cache is slower in both setups.
     */
    public int kvPositions() {
        return Math.max(promptTokens + tokens, sessions * (SHORT_PROMPT_POSITIONS + tokens))
                + SHORT_PROMPT_POSITIONS
                + promptTokens * MAX_BYTES_PER_TOKEN;
    }
}
