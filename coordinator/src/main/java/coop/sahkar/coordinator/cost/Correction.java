package coop.sahkar.coordinator.cost;

/**
 * The factors by which a worker's measured {@link StageTime} differs from the estimate. They carry
 * a measurement over to other spans.
 *
 * @param maxRows the rows of the largest batch; 0 if no prompt was measured
 * @param hasAttention whether attention was measured separately
 */
public record Correction(
        double token,
        double tokenAttention,
        double batch,
        double row,
        double rowAttention,
        int maxRows,
        boolean hasAttention) {

    public static final Correction NONE = new Correction(1, 1, 1, 1, 1, 0, false);

    /** In a shorter context, attention is too quick to tell from noise. */
    private static final int MIN_ATTENTION_DEPTH = 1024;

    /**
     * Compares a shard's report with its estimate for a turn.
     *
     * @param measured the times at a depth of one position; without prompts, {@code maxRows} is 0
     */
    public static Correction of(StageTime measured, StageTime estimate, Turn turn) {
        double tokenAttention = measured.tokenAttention() * turn.responseDepth();
        double rowAttention = measured.rowAttention() * turn.promptDepth();
        double token = ratio(measured.token() + tokenAttention, estimate.decode());
        if (measured.maxRows() == 0) {
            return new Correction(token, token, token, token, token, 0, false);
        }
        double batch = ratio(measured.batch(), estimate.batch());
        if (turn.responseDepth() < MIN_ATTENTION_DEPTH || estimate.rowAttention() == 0) {
            double rowTime = measured.row() + rowAttention;
            double row = ratio(rowTime, estimate.row() + estimate.rowAttention());
            double forTokens = plausible(ratio(tokenAttention, estimate.tokenAttention()), token);
            double forRows = plausible(ratio(rowAttention, estimate.rowAttention()), row);
            return new Correction(
                    ratio(
                            token * estimate.decode() - forTokens * estimate.tokenAttention(),
                            estimate.token()),
                    forTokens,
                    batch,
                    ratio(rowTime - forRows * estimate.rowAttention(), estimate.row()),
                    forRows,
                    measured.maxRows(),
                    false);
        }
        return new Correction(
                ratio(measured.token(), estimate.token()),
                ratio(tokenAttention, estimate.tokenAttention()),
                batch,
                ratio(measured.row(), estimate.row()),
                ratio(rowAttention, estimate.rowAttention()),
                measured.maxRows(),
                true);
    }

    /** Keeps a noisy factor for attention between the estimate and the whole stage's factor. */
    private static double plausible(double attention, double whole) {
        return Math.clamp(attention, Math.min(1, whole), whole);
    }

    private static double ratio(double measured, double estimate) {
        return measured / Math.max(1, estimate);
    }

    /** True if it has measured a factor that the other only assumes. */
    public boolean knowsMoreThan(Correction other) {
        return (maxRows > 0 && other.maxRows == 0) || (hasAttention && !other.hasAttention);
    }

    public StageTime apply(StageTime time) {
        return new StageTime(
                token * time.token(),
                tokenAttention * time.tokenAttention(),
                batch * time.batch(),
                row * time.row(),
                rowAttention * time.rowAttention(),
                maxRows > 0 ? maxRows : time.maxRows());
    }
}
