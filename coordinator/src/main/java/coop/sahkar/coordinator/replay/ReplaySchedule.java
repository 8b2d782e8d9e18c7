package coop.sahkar.coordinator.replay;

import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.governance.Moderation.Report.Category;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.random.RandomGenerator;

/**
 * Selects the responses that one coordinator replays, within a budget for each model. Soft state;
 * thread-safe.
 *
 * <p>A random sample is always replayed, so that neither callers nor new accounts can exhaust it.
 * The rest of the budget is shared by three buckets. A replay of any size may overdraw a bucket
 * that is in credit, so a long prompt is checked too. A failure makes its donors suspects, and
 * starts their count of passes again.
 *
 * <p>Compute is counted in batched rows. A replay costs one for each token.
 */
public final class ReplaySchedule {
    /** A donor's responses are all replayed until this many have passed. */
    public static final int FIRST_RESPONSES = 20;

    /** The share of the later ones. */
    private static final double SAMPLE_SHARE = 0.02;

    /** The budget grows by this share of all responses' compute. */
    private static final double BUDGET_SHARE = 0.025;

    /** Each pass of a donor leaves this much more of their bucket to donors with fewer. */
    private static final int RESERVED_ROWS_PER_PASS = 200;

    private static final int ROWS_PER_GENERATED_TOKEN = 4;

    /**
     * Added to every cost, which also limits the findings that short responses put into the log.
     */
    private static final int OVERHEAD_ROWS = 64;

    private static final int PASSES_TO_CLEAR = 3;

    private final RandomGenerator random;

    /** By model and by donor, least recently changed first. */
    private final SequencedMap<String, Map<Bucket, Double>> budgets = new LinkedHashMap<>();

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

    /** A part of a model's budget. It starts full. */
    private enum Bucket {
        LONE_FAILURES(8_192),
        REPORTS(8_192),
        FIRST_RESPONSES(16_384);

        final int maxRows;

        Bucket(int maxRows) {
            this.maxRows = maxRows;
        }
    }

    /** What a replay has taken from the budget. */
    @FunctionalInterface
    public interface Charge {
        /** Returns it, because the replay did not start. Call it at most once. */
        void refund();
    }

    /** The most urgent comes first. */
    private enum Suspicion {
        /** Nothing but this donor explains one of its failures. */
        FAILED_ALONE,
        FAILED,
        NONE
    }

    /** The passes count since the last failure. */
    private record Standing(int passes, int failures, Suspicion suspicion) {
        static final Standing NEW = new Standing(0, 0, Suspicion.NONE);

        boolean isSuspect() {
            return suspicion != Suspicion.NONE;
        }

        Standing passed() {
            int count = Math.min(FIRST_RESPONSES, passes + 1);
            return new Standing(
                    count, failures, count < PASSES_TO_CLEAR ? suspicion : Suspicion.NONE);
        }

        Standing failed(Category finding) {
            boolean alone = finding == Category.FAILED_ALONE || suspicion == Suspicion.FAILED_ALONE;
            return new Standing(0, failures + 1, alone ? Suspicion.FAILED_ALONE : Suspicion.FAILED);
        }

        /** A conviction takes three replays, which other suspects must not prevent. */
        List<Bucket> buckets() {
            return switch (suspicion) {
                case FAILED_ALONE -> List.of(Bucket.values());
                case FAILED -> List.of(Bucket.FIRST_RESPONSES, Bucket.REPORTS);
                case NONE -> passes < FIRST_RESPONSES ? List.of(Bucket.FIRST_RESPONSES) : List.of();
            };
        }

        int reservedRows() {
            return isSuspect() ? 0 : RESERVED_ROWS_PER_PASS * (1 + passes);
        }
    }

    /** Those whose replay is the most urgent come first. */
    private static final Comparator<Standing> URGENCY =
            Comparator.comparing(Standing::suspicion)
                    .thenComparingInt(Standing::passes)
                    .thenComparingInt(standing -> -standing.failures());

    /** Creates a schedule. Workers must not be able to predict its random numbers. */
    public ReplaySchedule(RandomGenerator random) {
        this.random = random;
    }

    /** Adds a response that cannot be replayed to the budget. */
    public synchronized void onServed(Size size) {
        earn(size.model(), BUDGET_SHARE * size.servedRows());
    }

    /** Adds these guests' response to the budget, and charges for its replay if that is due. */
    public synchronized Optional<Charge> select(List<String> donors, Size size) {
        // A replay of a cached chat costs more than its response did, so it is rarer.
        double share =
                SAMPLE_SHARE * Math.min(1, (OVERHEAD_ROWS + size.servedRows()) / size.replayRows());
        // Each response pays the sample's expected cost, so a long sampled one leaves no debt.
        double sampleRows = SAMPLE_SHARE * Math.min(size.servedRows(), size.replayRows());
        earn(size.model(), BUDGET_SHARE * size.servedRows() - sampleRows);
        if (random.nextDouble() < share) {
            return Optional.of(() -> {});
        }
        return donors.stream()
                .map(this::standing)
                .min(URGENCY)
                .flatMap(first -> charge(first.buckets(), first.reservedRows(), size));
    }

    /** Charges for the replay of a response that its caller has reported, if the budget allows. */
    public synchronized Optional<Charge> selectReported(Size size) {
        return charge(List.of(Bucket.REPORTS), 0, size);
    }

    /** Returns the most suspect of these donors, if one is. */
    public synchronized Optional<String> suspect(List<String> donors) {
        return donors.stream()
                .filter(donor -> standing(donor).isSuspect())
                .min(Comparator.comparing(this::standing, URGENCY));
    }

    /** Sets aside the cost of a replay of a suspect's next response, if the budget allows. */
    public synchronized Optional<Charge> reserve(String suspect, Size size) {
        return charge(standing(suspect).buckets(), 0, size);
    }

    /** A dispute is neither a pass nor a failure. */
    public synchronized void onVerdict(ReplayVerdict verdict) {
        if (verdict.finding().equals(Optional.of(Category.DISPUTED))) {
            return;
        }
        for (String donor : verdict.donors()) {
            Standing old = standing(donor);
            standings.putLast(donor, verdict.finding().map(old::failed).orElseGet(old::passed));
            if (standings.size() > Transition.MAX_WORKERS) {
                standings.pollFirstEntry();
            }
        }
    }

    private Standing standing(String donor) {
        return standings.getOrDefault(donor, Standing.NEW);
    }

    private Map<Bucket, Double> budget(String model) {
        Map<Bucket, Double> budget = budgets.get(model);
        if (budget == null) {
            budget = new EnumMap<>(Bucket.class);
            for (Bucket bucket : Bucket.values()) {
                budget.put(bucket, (double) bucket.maxRows);
            }
        }
        budgets.putLast(model, budget);
        if (budgets.size() > Transition.MAX_MODELS) {
            budgets.pollFirstEntry();
        }
        return budget;
    }

    /** Charges the first of these buckets that has more than the reserved rows. */
    private Optional<Charge> charge(List<Bucket> buckets, int reservedRows, Size size) {
        Map<Bucket, Double> budget = budget(size.model());
        for (Bucket bucket : buckets) {
            if (budget.getOrDefault(bucket, 0.0) > reservedRows) {
                add(budget, bucket, -size.replayRows());
                return Optional.of(() -> add(budget, bucket, size.replayRows()));
            }
        }
        return Optional.empty();
    }

    /** The buckets that are not full get equal parts. */
    private void earn(String model, double rows) {
        Map<Bucket, Double> budget = budget(model);
        List<Bucket> open =
                budget.entrySet().stream()
                        .filter(entry -> entry.getValue() < entry.getKey().maxRows)
                        .map(Map.Entry::getKey)
                        .toList();
        open.forEach(bucket -> add(budget, bucket, rows / open.size()));
    }

    private synchronized void add(Map<Bucket, Double> budget, Bucket bucket, double rows) {
        budget.merge(bucket, rows, (old, added) -> Math.min(bucket.maxRows, old + added));
    }
}
