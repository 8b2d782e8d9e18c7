package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.deploy.lab.simulate.WeekScenario.Absences;
import coop.sahkar.deploy.lab.simulate.WeekScenario.Departure;
import coop.sahkar.deploy.lab.simulate.WeekScenario.Donor;
import coop.sahkar.deploy.lab.simulate.WeekScenario.Range;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.DoubleStream;

/**
 * A week of a public pool. As in Darkbloom's reports of 2026, machines connect a median of 18 times
 * a week and a mean of 61, and 70 % of the connections last under five minutes. The lengths of the
 * absences are assumed: mostly minutes, and up to four a week of 1 to 12 hours.
 */
public final class PublicWeek {
    private static final long GIB = 1L << 30;
    private static final double MEDIAN_CONNECTIONS = 18;
    private static final double SHORT_SHARE = 0.7;

    /**
     * The width of the log-normal distribution that has a mean of 61 below {@link
     * #MAX_CONNECTIONS}.
     */
    private static final double SIGMA = 1.68;

    private static final double MAX_CONNECTIONS = 800;
    private static final int SAMPLES_PER_DONOR = 200;
    private static final double MAX_LONG_ABSENCES = 4;
    private static final Range SHORT_MINUTES = new Range(1, 6);
    private static final Range LONG_MINUTES = new Range(60, 720);

    /** About the time of a short connection and its absence. */
    private static final double FLAP_MINUTES = 6;

    private static final double WEEK_MINUTES = 7 * 24 * 60;
    private static final int DONORS_PER_AGENT = 20;
    private static final int DONORS_PER_CHAT = 4;

    private PublicWeek() {}

    /**
     * Returns donors with 16 to 128 GB of RAM, of whom 70 % have a GPU, and models of 20, 63 and
     * 142 GB.
     */
    public static WeekScenario of(long seed, int donorCount) {
        SeededRandom random = new SeededRandom(seed);
        // Even quantiles give a small pool the same churn as a large one.
        double[] normal =
                DoubleStream.generate(random.generator()::nextGaussian)
                        .limit((long) donorCount * SAMPLES_PER_DONOR)
                        .sorted()
                        .toArray();
        List<Donor> donors = new ArrayList<>();
        for (int i = SAMPLES_PER_DONOR / 2; i < normal.length; i += SAMPLES_PER_DONOR) {
            double connections =
                    Math.min(
                            MAX_CONNECTIONS,
                            MEDIAN_CONNECTIONS * StrictMath.exp(SIGMA * normal[i]));
            long ram = random.pick(List.of(16, 16, 32, 32, 32, 64, 64, 128)) * GIB;
            long vram = random.happens(0.7) ? random.pick(List.of(8, 12, 16, 24)) * GIB : 0;
            String id = "pc-%03d-%d".formatted(random.below(1_000), donors.size());
            donors.add(WeekScenario.donor(id, ram, vram, absences(connections)));
        }
        List<WeekScenario.Model> models = SimulatedModels.ofPublicPool();
        return new WeekScenario(
                seed,
                donors,
                models,
                List.of(
                        WeekScenario.agents(
                                models, Math.ceilDiv(donorCount, DONORS_PER_AGENT), 56_000),
                        WeekScenario.shortChats(models, donorCount / DONORS_PER_CHAT)),
                0);
    }

    private static List<Absences> absences(double connections) {
        double lasting = (1 - SHORT_SHARE) * connections;
        double longOnes = Math.min(MAX_LONG_ABSENCES, lasting / 3);
        // The rates count only the time in lasting connections.
        double share =
                1
                        - (connections * FLAP_MINUTES
                                        + longOnes * (LONG_MINUTES.min() + LONG_MINUTES.max()) / 2)
                                / WEEK_MINUTES;
        double shortRate = (lasting - longOnes) / share / 2;
        double longRate = longOnes / share / 2;
        return List.of(
                new Absences(Departure.POWER_LOSS, shortRate, SHORT_MINUTES, SHORT_SHARE),
                new Absences(Departure.SHUTDOWN, shortRate, SHORT_MINUTES),
                new Absences(Departure.POWER_LOSS, longRate, LONG_MINUTES),
                new Absences(Departure.SHUTDOWN, longRate, LONG_MINUTES));
    }
}
