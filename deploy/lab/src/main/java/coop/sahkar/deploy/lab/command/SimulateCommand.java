package coop.sahkar.deploy.lab.command;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.lab.simulate.FaultyDonorSimulation;
import coop.sahkar.deploy.lab.simulate.PublicWeek;
import coop.sahkar.deploy.lab.simulate.Scenario;
import coop.sahkar.deploy.lab.simulate.Simulation;
import coop.sahkar.deploy.lab.simulate.SimulationFailure;
import coop.sahkar.deploy.lab.simulate.SimulationReport;
import coop.sahkar.deploy.lab.simulate.WeekReport;
import coop.sahkar.deploy.lab.simulate.WeekScenario;
import coop.sahkar.deploy.lab.simulate.WeekSimulation;
import coop.sahkar.model.capacity.PoolCapacity;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code sahkar simulate}. */
@Command(
        name = "simulate",
        description = {
            "Run deterministic fault simulations of a pool in virtual time.",
            "",
            "Runs the production code for placement, routing, liveness, reconciliation, stage engines and repair against workers, disks and a network generated from a seed, with a toy arithmetic model. Workers join, leave, crash, pause, slow down or misreport; networks partition (also one way), delay or duplicate messages; disks are slow or full; coordinators restart. Chats continue from the prefix cache. Invariants are checked after every event, above all that each completion gets every token exactly once. Finally all faults are healed, and the pool must make progress.",
            "",
            "Not simulated: relays, admission queues, sockets, llama.cpp, clients.",
            "",
            "The same seed gives the same run. A failing run prints its seed and the events that led to the failure.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar simulate",
            "  sahkar simulate --seeds 1..1000",
            "  sahkar simulate --sessions --seeds 1..1000",
            "  sahkar simulate --real-size --seeds 1..10",
            "  sahkar simulate --seeds 42 --trace",
            "  sahkar simulate --week --seeds 1",
            "  sahkar simulate --week --real-size --seeds 1..8",
            "  sahkar simulate --week --workers 40 --seeds 1",
            "  sahkar simulate --workers 10000 --models 100 --hours 1"
        })
@CommonOptions("--seeds --workers --models --hours --trace")
final class SimulateCommand extends Subcommand {
    private static final Pattern SEEDS = Pattern.compile("(-?\\d{1,18})(?:\\.\\.(-?\\d{1,18}))?");
    private static final double MAX_HOURS = 1000;
    private static final int MIN_DONORS = 10;
    private static final int MAX_DONORS = 1000;
    private static final int DEFAULT_DONORS = 30;
    private static final double DEFAULT_DONOR_HOURS = 6;

    @Option(
            names = "--seeds",
            paramLabel = "A..B",
            defaultValue = "1..20",
            description = "One seed, or an inclusive range. Default: 1..20.")
    private String seeds = "1..20";

    @Option(
            names = "--workers",
            paramLabel = "N",
            description = "Number of concurrent workers. Default: 2 to 30, depending on the seed.")
    private @Nullable Integer workers;

    @Option(
            names = "--models",
            paramLabel = "N",
            description = "Number of published models. Default: 1 to 5, depending on the seed.")
    private @Nullable Integer models;

    @Option(
            names = "--hours",
            paramLabel = "H",
            description =
                    "Simulated hours with faults. Default: a few minutes, depending on the seed.")
    private @Nullable Double hours;

    @Option(
            names = "--sessions",
            description =
                    "Smaller scenarios that repeatedly hit the workers and links of running generations.")
    private boolean sessions;

    @Option(
            names = "--no-publishers",
            description =
                    "Scenarios whose publishers exit, so that models exist only on workers' disks and must be resharded from there.")
    private boolean kept;

    @Option(
            names = "--real-size",
            description =
                    "An agent with up to 100,000 tokens on a large model, between homes with 20 Mbit/s, through a kill and a drain. No request may fail, no live worker may be declared lost, and no queue may exceed its bytes.")
    private boolean realSize;

    @Option(
            names = "--restricted",
            description =
                    "Give workers to members and guests, and restrict most chats to some of them with served_by.")
    private boolean restricted;

    @Option(
            names = "--week",
            description =
                    "Instead of faults, simulate a week of five donors on schedules and six models, of which two fit at once. With --real-size: five homes with reboots, an agent, and models of 63 to 404 GB. With --workers (10 to 1000): a public pool whose donors come and go, and models of 20, 63 and 142 GB. Takes --hours.")
    private boolean week;

    @Option(
            names = "--single-model-donors",
            description = "With --week: every third donor allows only one model.")
    private boolean singleModelDonors;

    @Option(
            names = "--faulty-donors",
            description =
                    "Instead of faults, simulate five members and many guests under load; a tenth of the guests compute wrongly, overstate their speed, give false testimony or alter responses. Takes --workers (default: 30) and --hours (default: 6).")
    private boolean faultyDonors;

    @Option(
            names = "--colluders",
            paramLabel = "N",
            description =
                    "With --faulty-donors: add N guests who vouch for each other and accuse the others, and callers who help them. Default: 0.")
    private int colluders;

    @Option(
            names = "--no-replays",
            description = "With --faulty-donors: replay no response, for comparison.")
    private boolean noReplays;

    @Option(names = "--trace", description = "Print the full event trace.")
    private boolean trace;

    @Override
    public Integer call() {
        Matcher range = SEEDS.matcher(seeds);
        if (!range.matches()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--seeds takes a number or a range such as 1..100.");
        }
        long first = Long.parseLong(range.group(1));
        long last = range.group(2) == null ? first : Long.parseLong(range.group(2));
        if (last < first) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--seeds must go from the smaller to the larger number.");
        }
        if (colluders != 0 && (!faultyDonors || colluders < 0 || colluders > MAX_DONORS)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--colluders needs --faulty-donors, and takes 0 to " + MAX_DONORS + ".");
        }
        if (noReplays && !faultyDonors) {
            throw new CommandFailure(ExitCode.USAGE, "--no-replays needs --faulty-donors.");
        }
        if (singleModelDonors && !week) {
            throw new CommandFailure(ExitCode.USAGE, "--single-model-donors needs --week.");
        }
        int failed = 0;
        for (long seed = first; seed <= last; seed++) {
            failed += run(seed) ? 0 : 1;
        }
        long runs = last - first + 1;
        note("%d of %d runs passed".formatted(runs - failed, runs));
        return failed == 0 ? ExitCode.OK : ExitCode.FAILED;
    }

    private boolean run(long seed) {
        Consumer<String> traceSink = trace ? line -> out().println(line) : _ -> {};
        if (week) {
            return runWeek(seed, traceSink);
        }
        if (faultyDonors) {
            return runFaultyDonors(seed, traceSink);
        }
        try {
            SimulationReport report =
                    Simulation.run(
                            restricted ? scenario(seed).withServedBy() : scenario(seed), traceSink);
            out().println(report.text());
            return true;
        } catch (SimulationFailure failure) {
            out().println(failure.getMessage());
            return false;
        } finally {
            out().flush();
        }
    }

    private boolean runFaultyDonors(long seed, Consumer<String> traceSink) {
        int donors = donors("--faulty-donors");
        var report =
                FaultyDonorSimulation.run(
                        seed,
                        donors,
                        colluders,
                        simulatedHours(DEFAULT_DONOR_HOURS),
                        !noReplays,
                        traceSink);
        out().println(report.text());
        out().flush();
        return report.meetsTargets();
    }

    private int donors(String mode) {
        int donors = workers == null ? DEFAULT_DONORS : workers;
        if (donors < MIN_DONORS || donors > MAX_DONORS) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "With %s, --workers takes %d to %d.".formatted(mode, MIN_DONORS, MAX_DONORS));
        }
        return donors;
    }

    private WeekScenario weekScenario(long seed) {
        if (workers != null && workers >= MIN_DONORS) {
            return PublicWeek.of(seed, donors("--week"));
        }
        return realSize ? WeekScenario.realSize(seed) : WeekScenario.small(seed);
    }

    private boolean runWeek(long seed, Consumer<String> traceSink) {
        WeekScenario scenario = weekScenario(seed);
        WeekReport report =
                WeekSimulation.run(
                        singleModelDonors ? scenario.withSingleModelDonors() : scenario,
                        simulatedHours(PoolCapacity.WEEK_HOURS),
                        traceSink);
        out().println(report.text());
        List<String> missed =
                realSize || report.churn() != null ? report.missedTargets() : List.of();
        if (!missed.isEmpty()) {
            out().println(String.join(" ", missed) + (trace ? "" : " Add --trace to see why."));
        }
        out().flush();
        return missed.isEmpty();
    }

    private Scenario scenario(long seed) {
        boolean sized = workers != null || models != null || hours != null;
        if (realSize) {
            if (sized || sessions || kept || restricted) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "--real-size takes only --seeds and --trace: its sizes depend on the seed.");
            }
            return Scenario.realSize(seed);
        }
        if ((sessions && kept) || (sized && (sessions || kept))) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--sessions and --no-publishers exclude each other, and --workers, --models and --hours: their size depends on the seed.");
        }
        if (!sized) {
            return sessions
                    ? Scenario.rough(seed)
                    : kept ? Scenario.withoutPublishers(seed) : Scenario.small(seed);
        }
        double simulatedHours = simulatedHours(1);
        try {
            return Scenario.sized(
                    seed,
                    workers == null ? 100 : workers,
                    models == null ? 5 : models,
                    simulatedHours);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--" + e.getMessage());
        }
    }

    private double simulatedHours(double byDefault) {
        double simulatedHours = hours == null ? byDefault : hours;
        if (!(simulatedHours > 0 && simulatedHours <= MAX_HOURS)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "--hours takes a number above 0, at most " + MAX_HOURS + ".");
        }
        return simulatedHours;
    }
}
