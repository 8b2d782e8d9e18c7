package coop.sahkar.coordinator.replay;

import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.Moderation.Report.Category;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.SequencedMap;
import java.util.random.RandomGenerator;

/**
 * Selects the responses that one coordinator replays, within a budget for each model. Soft state;
 * thread-safe.
 *
 * <p>A random sample is always replayed, so that neither callers nor new accounts can exhaust it.
 * The rest of the budget goes first to suspects, then to users' reports, and then to the donors
 * with the fewest passes. A failure makes its donors suspects, and starts their count of passes
 * again.
 *
 * <p>Compute is counted in batched rows. A replay costs one for each token.
 */
public final class ReplaySchedule {
    /** A donor's responses are all replayed until this many have passed. */
    public static final int FIRST_RESPONSES = 20;

    /** The share of the later ones. */
    public static final double SAMPLE_SHARE = 0.02;

    /** The budget grows by this share of all responses' compute. */
    private static final double BUDGET_SHARE = 0.025;

    private static final long INITIAL_BUDGET_ROWS = 32_768;
    private static final long MAX_BUDGET_ROWS = 4 * INITIAL_BUDGET_ROWS;

    /** What only suspects may use. Each pass of a donor adds a twentieth of that for its next. */
    private static final long RESERVED_ROWS = INITIAL_BUDGET_ROWS / 4;

    private static final int ROWS_PER_GENERATED_TOKEN = 4;

    /**
     * Added to every cost, which also limits the findings that short responses put into the log.
     */
    private static final int OVERHEAD_ROWS = 64;

    private static final int PASSES_TO_CLEAR = 3;

    private final RandomGenerator random;

    /** By model and by donor, least recently changed first. */
    private final SequencedMap<String, Double> budgets = new LinkedHashMap<>();

    private final SequencedMap<String, Standing> standings = new LinkedHashMap<>();

    /**
     * The size of a response, as the coordinator counts it.
     *
     * @param cachedShare of the prompt, from 0 to 1
     */
    public record Size(String model, int promptTokens, double cachedShare, int completionTokens) {
        /** The cost of a replay, which uses no cache. */
        public double replayRows() {
            return (double) OVERHEAD_ROWS + promptTokens + completionTokens;
        }

        double servedRows() {
            return promptTokens * (1 - cachedShare)
                    + (double) ROWS_PER_GENERATED_TOKEN * completionTokens;
        }
    }

    /** The passes count since the last failure. */
    private record Standing(int passes, int failures) {
        static final Standing NEW = new Standing(0, 0);

        boolean isSuspect() {
            return failures > 0 && passes < PASSES_TO_CLEAR;
        }
    }

    /** Creates a schedule. Workers must not be able to predict its random numbers. */
    public ReplaySchedule(RandomGenerator random) {
        this.random = random;
    }

    /** Adds a response of any workers to the budget. */
    public synchronized void onServed(Size size) {
        add(size.model(), BUDGET_SHARE * size.servedRows());
    }

    /** Charges for the replay of these guests' response and returns true, if it is due. */
    public synchronized boolean select(List<String> donors, Size size) {
        // A replay of a cached chat costs more than its response did, so it is rarer.
        double share = SAMPLE_SHARE * Math.min(1, size.servedRows() / size.replayRows());
        if (random.nextDouble() < share) {
            add(size.model(), -size.replayRows());
            return true;
        }
        OptionalLong reserve =
                donors.stream()
                        .map(this::standing)
                        .filter(standing -> standing.passes() < FIRST_RESPONSES)
                        .mapToLong(ReplaySchedule::keptFrom)
                        .min();
        return reserve.isPresent() && spend(size, reserve.getAsLong());
    }

    /** The part of the budget that replays of such a donor must leave. */
    private static long keptFrom(Standing standing) {
        return standing.isSuspect()
                ? 0
                : RESERVED_ROWS + RESERVED_ROWS * (1 + standing.passes()) / FIRST_RESPONSES;
    }

    /** Charges for the replay of a response that its caller has reported, if the budget allows. */
    public synchronized boolean selectReported(Size size) {
        return spend(size, RESERVED_ROWS);
    }

    /** Returns the most suspect of these donors, if one is and the budget allows a replay. */
    public synchronized Optional<String> suspect(List<String> donors, Size size) {
        return donors.stream()
                .filter(donor -> standing(donor).isSuspect())
                .filter(_ -> budget(size.model()) >= size.replayRows())
                .min(
                        Comparator.comparing(
                                this::standing,
                                Comparator.comparingInt(Standing::passes)
                                        .thenComparingInt(standing -> -standing.failures())));
    }

    /** Sets aside the cost of a replay, until {@link #refund}. */
    public synchronized void reserve(Size size) {
        add(size.model(), -size.replayRows());
    }

    /** Returns the cost of a replay that did not start. */
    public synchronized void refund(Size size) {
        add(size.model(), size.replayRows());
    }

    /** A dispute is neither a pass nor a failure. */
    public synchronized void onVerdict(ReplayVerdict verdict) {
        if (verdict.finding().equals(Optional.of(Category.DISPUTED))) {
            return;
        }
        for (String donor : verdict.donors()) {
            Standing old = standing(donor);
            standings.putLast(
                    donor,
                    verdict.finding().isPresent()
                            ? new Standing(0, old.failures() + 1)
                            : new Standing(
                                    Math.min(FIRST_RESPONSES, old.passes() + 1), old.failures()));
            if (standings.size() > Transition.MAX_WORKERS) {
                standings.pollFirstEntry();
            }
        }
    }

    private Standing standing(String donor) {
        return standings.getOrDefault(donor, Standing.NEW);
    }

    private double budget(String model) {
        return budgets.getOrDefault(model, (double) INITIAL_BUDGET_ROWS);
    }

    private boolean spend(Size size, long reserve) {
        boolean affordable = budget(size.model()) - size.replayRows() >= reserve;
        if (affordable) {
            add(size.model(), -size.replayRows());
        }
        return affordable;
    }

    private void add(String model, double rows) {
        budgets.putLast(model, Math.min(MAX_BUDGET_ROWS, budget(model) + rows));
        if (budgets.size() > Transition.MAX_MODELS) {
            budgets.pollFirstEntry();
        }
    }
}
