package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.speed.MultiTurnBench;
import coop.sahkar.deploy.server.demo.DemoException;
import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.governance.Policy;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** The option and runner of {@code sahkar bench --multi-turn}, the prefix cache benchmark. */
final class TurnsBenchOptions {
    @Option(
            names = {"--multi-turn", "--turns"},
            description =
                    "Benchmark the prefix cache instead: client-side time to first token for the second turn of a chat whose first message has about --prompt tokens (the bundled model's context is 512), with and without the cache.")
    private boolean enabled;

    /** Starts a pool's workers with the model under test. */
    @FunctionalInterface
    interface PoolSetup {
        /** Returns once the model is served. */
        void serve(DemoPool pool) throws IOException, InterruptedException;
    }

    /**
     * The second turns measured in one pool.
     *
     * @param identical how many produced the same text when repeated without a cached prefix
     */
    private record Result(List<MultiTurnBench.Turn> turns, long identical) {}

    boolean enabled() {
        return enabled;
    }

    /**
     * Runs the benchmark and returns the report.
     *
     * @param name the model's name
     * @param promptTokens the approximate length of each first message
     */
    static String measure(
            String name, PoolSetup setup, int promptTokens, int rounds, Consumer<String> steps)
            throws IOException, InterruptedException {
        Policy noCache = Policy.DEFAULT.withPrefixCacheMillis(0);
        Result uncached = runTurns(noCache, setup, promptTokens, rounds, steps);
        Result cached = runTurns(Policy.DEFAULT, setup, promptTokens, rounds, steps);
        MultiTurnBench.Turn last = cached.turns().getLast();
        double uncachedMillis = MultiTurnBench.medianMillis(uncached.turns());
        double cachedMillis = MultiTurnBench.medianMillis(cached.turns());
        return String.format(
                Locale.ROOT,
                """
                %s model, second turns of %d tokens
                cached                          %8d tokens
                first token, with prefix cache  %8.1f ms
                first token, without            %8.1f ms
                speedup                         %8.1f
                same text when recomputed       %5d of %d
                """,
                name,
                last.promptTokens(),
                last.cachedTokens(),
                cachedMillis,
                uncachedMillis,
                uncachedMillis / cachedMillis,
                cached.identical(),
                rounds);
    }

    /** Measures second turns in a new pool, after an equal number of warm-up rounds. */
    private static Result runTurns(
            Policy policy, PoolSetup setup, int promptTokens, int rounds, Consumer<String> steps)
            throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(policy));
            setup.serve(pool);
            InferenceClient client = lifetime.add(pool.client());
            steps.accept("measuring second turns");
            MultiTurnBench bench = new MultiTurnBench(client, pool.modelId());
            List<MultiTurnBench.Turn> all = bench.run(promptTokens, 2 * rounds);
            List<MultiTurnBench.Turn> turns = all.subList(rounds, all.size());
            // A member's account shares no prefix with the caller above.
            MultiTurnBench member =
                    new MultiTurnBench(
                            ServerComparisonOptions.client(lifetime, pool), pool.modelId());
            long identical =
                    turns.stream()
                            .filter(turn -> member.turn(turn.chat()).text().equals(turn.text()))
                            .count();
            return new Result(turns, identical);
        } catch (DemoException | InferenceException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
