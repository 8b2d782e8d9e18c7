package coop.sahkar.worker.stage;

import coop.sahkar.proto.SessionId;

/**
 * A token prefix that a new session shares with another session of the same caller, as determined
 * by the head. A stage that holds the other session starts from a copy of these positions.
 *
 * @param session the session to copy from
 * @param epoch the epoch in which that session is known to have these tokens; a stage that holds
 *     another epoch copies nothing
 * @param positions the length of the prefix
 */
public record SharedPrefix(SessionId session, int epoch, int positions) {
    /** Shorter prefixes are as fast to compute as to look up. */
    public static final int MIN_POSITIONS = 16;
}
