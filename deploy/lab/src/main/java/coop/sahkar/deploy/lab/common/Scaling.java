package coop.sahkar.deploy.lab.common;

import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What several machines gain in one case. Each ratio is the median of the rounds' ratios. The
 * component names are JSON keys.
 *
 * @param timesRpc null unless llama.cpp's RPC was measured
 */
public record Scaling(
        String name,
        double tokensPerSecond,
        double timesOneMachine,
        @Nullable Double timesRpc,
        double shareOfLimit) {
    /**
     * The tokens per second of one round.
     *
     * @param rpc 0 unless it was measured
     */
    public record Round(double pool, double oneMachine, double rpc, double limit) {}

    /**
     * The cases to measure: one chat, a prompt, and several requests at once.
     *
     * @param tokens the length of each completion
     * @param sessions the most requests at once
     */
    public record Workload(int promptTokens, int tokens, int sessions, int rounds) {
        private static final int FEW_SESSIONS = 4;

        /** The numbers of requests at once, ascending. */
        public List<Integer> concurrencies() {
            return Stream.of(Math.min(FEW_SESSIONS, sessions), sessions).distinct().toList();
        }
    }

    public static Scaling of(String name, List<Round> rounds) {
        return new Scaling(
                name,
                ratio(rounds, _ -> 1),
                ratio(rounds, Round::oneMachine),
                rounds.getFirst().rpc == 0 ? null : ratio(rounds, Round::rpc),
                ratio(rounds, Round::limit));
    }

    private static double ratio(List<Round> rounds, ToDoubleFunction<Round> baseline) {
        return Medians.of(
                rounds.stream().map(round -> round.pool / baseline.applyAsDouble(round)).toList());
    }
}
