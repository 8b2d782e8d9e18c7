package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.boundarylog.BoundaryLog;
import coop.sahkar.worker.head.PastTurn;
import coop.sahkar.worker.stage.StageMessage.Open;
import org.jspecify.annotations.Nullable;

/**
 * A cached session without a stage. Its KV data and its log are on disk, and its tokens in memory.
 *
 * @param open the message that opened its last route
 * @param tokens the token history; empty except on a tail
 * @param pastTurn null except on a head
 */
@SuppressWarnings("ArrayRecordComponent") // never compared
record UnloadedSession(
        Open open,
        SessionKv.Detached kv,
        @Nullable BoundaryLog log,
        int held,
        int[] tokens,
        @Nullable PastTurn pastTurn,
        long lastActiveNanos,
        long expiresAtNanos) {

    /** Deletes its files. */
    void close() {
        kv.close();
        if (log != null) {
            log.close();
        }
    }
}
