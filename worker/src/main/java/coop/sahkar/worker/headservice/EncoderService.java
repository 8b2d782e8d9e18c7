package coop.sahkar.worker.headservice;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.TextBatch;
import coop.sahkar.worker.encoder.EncoderEngine;
import io.grpc.stub.ServerCallStreamObserver;
import java.util.concurrent.CompletableFuture;

/** Runs a {@link TextBatch} on an encoder. It opens no session, so a failover starts over. */
final class EncoderService {
    private EncoderService() {}

    static void run(
            GenerateRequest request,
            Ticket ticket,
            EncoderEngine encoder,
            ServerCallStreamObserver<GenerationEvent> call) {
        TextBatch batch = request.getBatch();
        if (batch.getTextsCount() < 1 || batch.getTextsCount() > Limits.MAX_BATCH_TEXTS) {
            String message = "A batch holds 1 to %d texts.".formatted(Limits.MAX_BATCH_TEXTS);
            finish(new EncoderEngine.Failed(Problem.inField("batch", message)), call);
            return;
        }
        CompletableFuture<Void> cancelled = new CompletableFuture<>();
        call.setOnCancelHandler(() -> cancelled.complete(null));
        Started.Builder started =
                Started.newBuilder()
                        .setRequestId(request.getRequestId())
                        .setModelId(ticket.modelId())
                        .addRoute(Wire.toWire(ticket.head()));
        call.onNext(GenerationEvent.newBuilder().setStarted(started).build());
        CompletableFuture<EncoderEngine.Outcome> outcome =
                encoder.submit(
                        new EncoderEngine.Job(
                                batch.getTextsList(),
                                batch.getQuery(),
                                batch.getTruncate(),
                                batch.getMaxInputTokens(),
                                batch.getMaxTextTokens(),
                                tokens -> call.onNext(GenerationEvents.prefilled(tokens))));
        var _ = cancelled.thenRun(() -> outcome.cancel(false));
        var _ = outcome.thenAccept(result -> finish(result, call));
    }

    private static void finish(
            EncoderEngine.Outcome outcome, ServerCallStreamObserver<GenerationEvent> call) {
        switch (outcome) {
            case EncoderEngine.Failed(Problem problem) ->
                    call.onNext(GenerationEvents.failed(problem, "", false));
            case EncoderEngine.Encoded(var outputs, int tokens) -> {
                Delta.Builder delta = Delta.newBuilder();
                for (float[] output : outputs) {
                    for (float value : output) {
                        delta.addEmbedding(value);
                    }
                }
                call.onNext(GenerationEvent.newBuilder().setDelta(delta).build());
                Finished.Builder finished =
                        Finished.newBuilder()
                                .setReason(FinishReason.FINISH_REASON_STOP)
                                .setPromptTokens(tokens);
                call.onNext(GenerationEvent.newBuilder().setFinished(finished).build());
            }
        }
        call.onCompleted();
    }
}
