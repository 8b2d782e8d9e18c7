package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.engine.session.Envelope;
import coop.sahkar.worker.stage.StageMessage;
import java.util.List;

/**
 * The messages that result from a batch, in the order in which they must be delivered.
 *
 * @param toPeers messages for other stages
 * @param toSelf tokens and acknowledgements of routes on which this stage is both head and tail
 */
public record BatchOutput(List<Envelope> toPeers, List<StageMessage> toSelf) {}
