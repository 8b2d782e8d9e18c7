package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.StageMessage.Frame;
import org.jspecify.annotations.Nullable;

/** What the stage behind holds of a session, and so what is to be sent there. */
final class DownstreamState {
    /** It has not said yet what it holds. */
    private static final int NOT_SAID = -1;

    /** Nothing is being sent again. */
    private static final int NO_RESEND = -1;

    /**
     * What it has said it holds, until the first frame has gone there: rows below are not sent. On
     * a renewed route nothing is sent before it has said so.
     */
    private int holds;

    /** What it still lacks begins here; frames wait in the log meanwhile. */
    private int resendFrom = NO_RESEND;

    /**
     * @param silent whether it is yet to say what it holds
     */
    DownstreamState(boolean silent) {
        holds = silent ? NOT_SAID : 0;
    }

    /** On a renewed route it is yet to say what it holds. */
    void ask() {
        holds(NOT_SAID);
    }

    /** It holds positions up to {@code position}. */
    void holds(int position) {
        holds = position;
        resendFrom = NO_RESEND;
    }

    /** Of so many positions, those that it holds too; all, as long as it has said nothing. */
    int common(int positions) {
        return holds == NOT_SAID ? positions : Math.min(holds, positions);
    }

    /** The log's positions from {@code position} on are yet to be sent. */
    void resend(int position) {
        resendFrom = position;
    }

    /** Whether some of the log is yet to be sent. */
    boolean resends() {
        return resendFrom != NO_RESEND;
    }

    /** From where on, if it {@link #resends}. */
    int resendFrom() {
        return resendFrom;
    }

    /** The log was cut there. */
    void truncate(int position) {
        resendFrom = Math.min(resendFrom, position);
    }

    /** Whether it has said what it holds, so that frames flow to it. */
    boolean flowing() {
        return holds != NOT_SAID;
    }

    /** What of a frame just computed is to be sent; null for nothing. */
    @Nullable Frame toSend(Frame computed) {
        int end = computed.endPosition();
        if (!flowing() || resends() || (end <= holds && !computed.wantToken())) {
            return null;
        }
        int first = Math.max(computed.firstPosition(), Math.min(holds, computed.sureEnd() - 1));
        holds = 0;
        return FrameSlicer.rows(computed, first, end);
    }
}
