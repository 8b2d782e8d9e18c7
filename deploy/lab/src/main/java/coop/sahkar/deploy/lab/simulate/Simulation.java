package coop.sahkar.deploy.lab.simulate;

import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Runs one scenario. */
public final class Simulation {
    private static final int LINES_SHOWN = 60;

    private Simulation() {}

    /**
     * Runs a scenario to its end in virtual time, as fast as possible.
     *
     * @param traceListener receives every trace line immediately
     * @throws SimulationFailure if an invariant is violated; the message has the seed, the
     *     violation and the preceding trace
     */
    public static SimulationReport run(Scenario scenario, Consumer<String> traceListener) {
        return run(
                scenario,
                traceListener,
                PlacementStrategy::production,
                MessageInterceptor.PASS_THROUGH);
    }

    /**
     * Runs with a faulty planner or corrupted messages, to test that the invariants detect them.
     *
     * @param strategy supplies the placement strategy of each starting coordinator
     * @param interceptor may alter or drop messages between stages
     */
    static SimulationReport run(
            Scenario scenario,
            Consumer<String> traceListener,
            Supplier<PlacementStrategy> strategy,
            MessageInterceptor interceptor) {
        long startNanos = System.nanoTime();
        World world = new World(scenario, traceListener, strategy, interceptor);
        try {
            world.run();
        } catch (RuntimeException failure) {
            throw new SimulationFailure(failureMessage(scenario, world, failure), failure);
        }
        return SimulationReport.of(world, System.nanoTime() - startNanos);
    }

    private static String failureMessage(Scenario scenario, World world, RuntimeException failure) {
        List<String> lines = world.trace().lines();
        List<String> last = lines.subList(Math.max(0, lines.size() - LINES_SHOWN), lines.size());
        String reason =
                failure instanceof InvariantViolation
                        ? String.valueOf(failure.getMessage())
                        : failure.toString();
        return "seed %d, after %.3f simulated seconds: %s%n%s%nwhat led to it:%n%s"
                .formatted(
                        scenario.seed(),
                        world.simulatedSeconds(),
                        reason,
                        scenario,
                        String.join(System.lineSeparator(), last));
    }
}
