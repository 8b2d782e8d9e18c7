package coop.sahkar.worker.headservice;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationFailed;
import coop.sahkar.proto.v1.HeadLeaving;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.worker.head.GenerationEnd;

/** Converts {@code GenerationSink} callbacks to their protobuf events. */
public final class GenerationEvents {
    private GenerationEvents() {}

    /** The event for {@code GenerationSink.onPrefill}. */
    public static GenerationEvent prefilled(int positions) {
        return GenerationEvent.newBuilder()
                .setPrefilled(Prefilled.newBuilder().setPositions(positions))
                .build();
    }

    /**
     * The event for {@code GenerationSink.onAlive}.
     *
     * @param prefilled the last prefill progress
     */
    public static GenerationEvent heartbeat(int prefilled, int position, int target) {
        return GenerationEvent.newBuilder()
                .setPrefilled(
                        Prefilled.newBuilder()
                                .setPositions(prefilled)
                                .setHeartbeat(
                                        Heartbeat.newBuilder()
                                                .setPosition(position)
                                                .setTarget(target)))
                .build();
    }

    /** The event for {@code GenerationSink.onRerouted}. */
    public static GenerationEvent rerouted(SealedTicket sealed, long repairMicros) {
        Ticket route = sealed.ticket();
        Rerouted.Builder rerouted =
                Rerouted.newBuilder()
                        .setEpoch(route.epoch())
                        .setRepairMicros(repairMicros)
                        .setTicket(Tickets.toWire(sealed));
        route.stages().forEach(stage -> rerouted.addRoute(Wire.toWire(stage)));
        return GenerationEvent.newBuilder().setRerouted(rerouted).build();
    }

    /** The event for {@code GenerationSink.onHeadLeaving}. */
    public static GenerationEvent leaving() {
        return GenerationEvent.newBuilder().setLeaving(HeadLeaving.getDefaultInstance()).build();
    }

    /** The event for {@code GenerationSink.onFinished}. */
    public static GenerationEvent finished(GenerationEnd end) {
        return GenerationEvent.newBuilder()
                .setFinished(
                        Finished.newBuilder()
                                .setReason(
                                        end.lengthLimited()
                                                ? FinishReason.FINISH_REASON_LENGTH
                                                : FinishReason.FINISH_REASON_STOP)
                                .setPromptTokens(end.promptTokens())
                                .setCompletionTokens(end.completionTokens())
                                .setFirstTokenMicros(end.firstTokenMicros())
                                .setDecodeMicros(end.decodeMicros())
                                .setReusedTokens(end.reusedTokens())
                                .setDrafts(end.drafts())
                                .setDraftsRight(end.draftsAccepted())
                                .setStop(end.stop())
                                .setReasoningTokens(end.reasoningTokens()))
                .build();
    }

    /**
     * The event for {@code GenerationSink.onFailed} and {@code GenerationSink.onNoSpareRoute}.
     *
     * @param noSpare whether the search for another route timed out
     */
    public static GenerationEvent failed(Problem problem, String workerId, boolean noSpare) {
        return GenerationEvent.newBuilder()
                .setFailed(
                        GenerationFailed.newBuilder()
                                .setProblem(Wire.toWire(problem))
                                .setWorkerId(workerId)
                                .setNoSpare(noSpare))
                .build();
    }
}
