package coop.sahkar.worker.engine;

import coop.sahkar.proto.SessionId;

/**
 * What a new session has in common with another of the same caller: its head has compared their
 * tokens. A stage that holds the other one begins with a copy of these positions.
 *
 * @param session the other one
 * @param epoch number of the route on which it is known to have these tokens; a stage that knows it
 *     on another route gives nothing
 * @param positions positions, from 0
 */
public record SharedPrefix(SessionId session, int epoch, int positions) {
    /** Fewer positions are computed as soon as found. */
    static final int LEAST_POSITIONS = 16;
}
