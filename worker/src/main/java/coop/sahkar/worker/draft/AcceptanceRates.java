package coop.sahkar.worker.draft;

/**
 * How often a guess came true in a generation, by what spoke for it: a number that grows with the
 * chance. Begins with what is so as a rule.
 */
final class AcceptanceRates {
    /** What is so as a rule counts as much as so many guesses. */
    private static final double RULE_WEIGHT = 4;

    /** With every guess those before count a little less. */
    private static final double MEMORY = 0.97;

    private final int[] from;
    private final double[] asARule;
    private final double[] seen;
    private final double[] hits;
    private double mean;

    private AcceptanceRates(int[] from, double[] asARule, double mean) {
        this.from = from;
        this.asARule = asARule;
        this.seen = new double[from.length];
        this.hits = new double[from.length];
        this.mean = mean;
    }

    /**
     * Of guesses from earlier text, by how many tokens before were the same there: a few words may
     * stand anywhere. The least such match is {@link PromptLookup#GRAM}.
     */
    static AcceptanceRates ofEarlierText() {
        return new AcceptanceRates(
                new int[] {0, 4, 6, 9, 16}, new double[] {0.25, 0.4, 0.6, 0.75, 0.85}, 0.5);
    }

    /** Of a draft model's guesses, by how sure it is, in percent. */
    static AcceptanceRates ofModel() {
        return new AcceptanceRates(
                new int[] {0, 30, 50, 70, 85, 95},
                new double[] {0.2, 0.35, 0.5, 0.65, 0.8, 0.9},
                0.7);
    }

    void saw(int sign, boolean hit) {
        int kind = kind(sign);
        seen[kind] = seen[kind] * MEMORY + 1;
        hits[kind] = hits[kind] * MEMORY + (hit ? 1 : 0);
        mean = mean * MEMORY + (hit ? 1 - MEMORY : 0);
    }

    /** The chance of a guess for which that speaks, if all before it are right. */
    double of(int sign) {
        int kind = kind(sign);
        return (hits[kind] + RULE_WEIGHT * asARule[kind]) / (seen[kind] + RULE_WEIGHT);
    }

    /** The chance of a guess that is not made yet. */
    double mean() {
        return mean;
    }

    private int kind(int sign) {
        int kind = from.length - 1;
        while (sign < from[kind]) {
            kind--;
        }
        return kind;
    }
}
