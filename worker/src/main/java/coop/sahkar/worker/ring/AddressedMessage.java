package coop.sahkar.worker.ring;

import coop.sahkar.worker.engine.StageMessage;

/**
 * A message to a worker that may be several stages of the session's route.
 *
 * @param firstBlock of the stage that it is for
 */
public record AddressedMessage(StageMessage message, int firstBlock) {}
