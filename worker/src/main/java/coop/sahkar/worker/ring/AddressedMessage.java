package coop.sahkar.worker.ring;

import coop.sahkar.worker.stage.StageMessage;

/**
 * A message with its target stage; one worker may serve several stages of a route.
 *
 * @param firstBlock the first layer of the target stage
 */
public record AddressedMessage(StageMessage message, int firstBlock) {}
