package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.coordinator.state.rules.SignupRules;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.crowd.CrowdBench;
import java.io.IOException;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** {@code sahkar bench --crowd}. */
final class CrowdMode implements BenchMode {
    private static final int MIN_DONORS = 20;
    private static final int MAX_COORDINATORS = 5;
    private static final int MAX_JOINING = 1_000;
    private static final int MAX_RATE = 300;
    private static final int MAX_SECONDS = 600;
    private static final int DONORS_PER_REQUEST = 20;

    @Option(
            names = "--crowd",
            description =
                    "Benchmark real coordinators instead, with imitated donors and callers over TLS: idle, through reboots and the leader's restart, and under load.")
    private boolean enabled;

    @Option(names = "--log", description = "The same as --crowd --coordinators 3.")
    private boolean replicated;

    @Option(
            names = "--donors",
            paramLabel = "N",
            defaultValue = "300",
            description = "With --crowd: the size of the pool. Default: 300.")
    private int donors;

    @Option(
            names = "--coordinators",
            paramLabel = "N",
            description = "With --crowd: coordinator processes. Default: 1.")
    private @Nullable Integer coordinators;

    @Option(
            names = "--request-rate",
            paramLabel = "N",
            description =
                    "With --crowd: requests per second under load; each streams for ten seconds. Default: one per 20 donors.")
    private @Nullable Integer rate;

    @Option(
            names = "--joining",
            paramLabel = "N",
            defaultValue = "64",
            description = "With --crowd: concurrent registrations. Default: 64.")
    private int joining;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            defaultValue = "15",
            description = "With --crowd: duration of each measurement. Default: 15.")
    private int seconds;

    @Option(
            names = "--raid",
            arity = "0..1",
            fallbackValue = "500",
            paramLabel = "GUESTS",
            description =
                    "With --crowd: measure a raid by this many guests instead, of whom one in five lends a dishonest worker. Default: 500.")
    private @Nullable Integer guests;

    @Override
    public boolean selected() {
        return enabled || replicated || guests != null;
    }

    @Override
    public int run(BenchOptions options, BenchOutput output)
            throws IOException, InterruptedException {
        Map<String, Number> figures = measure(output::step);
        output.print(figures, table(figures));
        return figures.getOrDefault(CrowdBench.FAILURES, 0).intValue() == 0
                ? ExitCode.OK
                : ExitCode.FAILED;
    }

    private Map<String, Number> measure(Consumer<String> steps)
            throws IOException, InterruptedException {
        CrowdBench.Plan plan =
                new CrowdBench.Plan(
                        within("--donors", donors, MIN_DONORS, Transition.MAX_WORKERS),
                        within(
                                "--coordinators",
                                Objects.requireNonNullElse(coordinators, replicated ? 3 : 1),
                                1,
                                MAX_COORDINATORS),
                        within("--joining", joining, 1, MAX_JOINING),
                        within(
                                "--request-rate",
                                Objects.requireNonNullElse(
                                        rate, Math.min(MAX_RATE, donors / DONORS_PER_REQUEST)),
                                1,
                                MAX_RATE),
                        within("--seconds", seconds, 1, MAX_SECONDS),
                        guests == null ? 0 : within("--raid", guests, 1, SignupRules.MAX_USES));
        try {
            return CrowdBench.run(plan, SahkarHome.launcher(), steps);
        } catch (BenchException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    private static int within(String option, int value, int min, int max) {
        if (value < min || value > max) {
            throw new CommandFailure(
                    ExitCode.USAGE, "%s takes %d to %d.".formatted(option, min, max));
        }
        return value;
    }

    private static String table(Map<String, Number> figures) {
        StringBuilder text = new StringBuilder();
        figures.forEach((name, value) ->
                text.append(
                        String.format(
                                Locale.ROOT,
                                value instanceof Double ? "%-30s %,14.2f%n" : "%-30s %,14.0f%n",
                                name.replace('_', ' '),
                                value.doubleValue())));
        return text.toString();
    }
}
