package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.bench.MultiTurnBench;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.demo.DemoPool;
import coop.sahkar.governance.Policy;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** What {@code sahkar bench --turns} takes. */
final class TurnsBenchOptions {
    @Option(
            names = "--turns",
            description =
                    "Instead of one answer, measure the second turn of a chat whose first message has about --prompt tokens (the bundled model has room for 512 in all), in a pool whose workers keep finished chats, and in one whose workers do not: time to the first token, as the asker sees it.")
    private boolean wanted;

    /** Starts a pool's workers with the model that is measured. */
    @FunctionalInterface
    interface PoolSetup {
        /** Returns when they serve it. */
        void serve(DemoPool pool) throws IOException, InterruptedException;
    }

    /**
     * Second turns in one pool.
     *
     * @param same how many said the same when they were asked for once more, with nothing resting
     */
    private record Result(List<MultiTurnBench.Turn> turns, long same) {}

    boolean wanted() {
        return wanted;
    }

    /**
     * Measures; says it for people.
     *
     * @param name of the model
     * @param promptTokens of each first message, about
     */
    static String measure(
            String name, PoolSetup serving, int promptTokens, int rounds, Consumer<String> steps)
            throws IOException, InterruptedException {
        Policy forgetful = Policy.DEFAULT.withRestingSessions(0);
        Result anew = turns(forgetful, serving, promptTokens, rounds, steps);
        Result rested = turns(Policy.DEFAULT, serving, promptTokens, rounds, steps);
        MultiTurnBench.Turn last = rested.turns().getLast();
        double anewMillis = MultiTurnBench.medianMillis(anew.turns());
        double restedMillis = MultiTurnBench.medianMillis(rested.turns());
        return String.format(
                Locale.ROOT,
                """
                %s model, second turns of %d tokens
                not computed again              %8d tokens
                first token, first turn rests   %8.1f ms
                first token, nothing rests      %8.1f ms
                times sooner                    %8.1f
                same text when computed anew    %5d of %d
                """,
                name,
                last.promptTokens(),
                last.cachedTokens(),
                restedMillis,
                anewMillis,
                anewMillis / restedMillis,
                rested.same(),
                rounds);
    }

    /** Second turns in a pool of their own; as many before only warm it up. */
    private static Result turns(
            Policy policy, PoolSetup serving, int promptTokens, int rounds, Consumer<String> steps)
            throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoPool pool = lifetime.add(DemoPool.start(policy));
            serving.serve(pool);
            InferenceClient client = lifetime.add(pool.client());
            steps.accept("measuring second turns");
            MultiTurnBench bench = new MultiTurnBench(client, pool.modelId());
            List<MultiTurnBench.Turn> all = bench.run(promptTokens, 2 * rounds);
            List<MultiTurnBench.Turn> turns = all.subList(rounds, all.size());
            long same =
                    turns.stream()
                            .filter(turn -> bench.turn(turn.chat()).text().equals(turn.text()))
                            .count();
            return new Result(turns, same);
        } catch (DemoException | InferenceException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }
}
