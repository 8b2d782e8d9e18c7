package coop.sahkar.worker.engine.session;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.worker.stage.StageMessage;

/** An outgoing message and the stage that it is addressed to. */
public record Envelope(RouteStage to, StageMessage message) {}
