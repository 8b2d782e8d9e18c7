package coop.sahkar.worker.engine.session;

/**
 * The rows of one session's draft tree in a batch.
 *
 * @param row the index of the first row
 */
public record DraftSlice(StageSession session, int row, int count) {}
