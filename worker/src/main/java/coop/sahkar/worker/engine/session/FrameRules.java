package coop.sahkar.worker.engine.session;

/**
 * Decides what a stage does with an incoming frame, based on its epoch and position.
 *
 * <p>Links preserve order. So after a stage requests positions from upstream, frames already in
 * flight arrive first and are dropped, and the requested ones follow without a gap. A gap is
 * therefore requested once; only a timeout, not further frames, repeats the request.
 */
public final class FrameRules {
    /** No request is pending. */
    public static final int NO_REQUEST = -1;

    /** What to do with a frame. */
    public sealed interface Decision {}

    /** Discard the positions from {@code truncateTo} on, then compute the frame. */
    public record Compute(int truncateTo) implements Decision {}

    /** Drop the frame and ask upstream to resend from {@code position} on. */
    public record RequestFrom(int position) implements Decision {}

    /** Drop the frame: the requested positions are in flight. */
    public record Wait() implements Decision {}

    /** Drop the frame: it belongs to another epoch. */
    public record Stale() implements Decision {}

    private FrameRules() {}

    /**
     * Decides what to do with a frame.
     *
     * @param epoch the session's epoch on this stage
     * @param end positions that the stage holds or has queued
     * @param requested the pending request's position, or {@link #NO_REQUEST}
     * @param frameEpoch the frame's epoch
     * @param first the frame's first position
     */
    public static Decision onFrame(int epoch, int end, int requested, int frameEpoch, int first) {
        if (frameEpoch != epoch) {
            return new Stale();
        }
        if (requested != NO_REQUEST) {
            return first <= requested ? new Compute(first) : new Wait();
        }
        return first <= end ? new Compute(first) : new RequestFrom(end);
    }

    /**
     * True if {@code position} should be requested from upstream now.
     *
     * @param requested the pending request's position, or {@link #NO_REQUEST}
     * @param waitedNanos time since that request
     * @param retryNanos time after which it is repeated
     */
    public static boolean shouldRequest(
            int position, int requested, long waitedNanos, long retryNanos) {
        return requested == NO_REQUEST || position < requested || waitedNanos >= retryNanos;
    }
}
