package coop.sahkar.client.provider;

import coop.sahkar.client.Answering;
import coop.sahkar.client.Completion;
import coop.sahkar.client.TextPiece;
import coop.sahkar.client.ToolCall;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** An event in a provider's response stream. */
public sealed interface AnswerEvent {
    /** Generation has started; identifies the model and route. */
    record Started(Answering answering) implements AnswerEvent {}

    /** Activity without text: a keep-alive or prefill progress. */
    record Alive() implements AnswerEvent {}

    /** The next piece of text. */
    record Piece(TextPiece piece) implements AnswerEvent {}

    /**
     * The provider's rate limit is exhausted for the duration {@code rest}; the current response
     * continues.
     */
    record Exhausted(Duration rest) implements AnswerEvent {}

    /**
     * The response is complete.
     *
     * @param reason why generation ended
     * @param usage the provider's token counts; empty if not reported
     * @param timings the provider's timings; empty if not reported
     * @param toolCalls the complete tool calls that the model requests
     */
    record Finished(
            Completion.FinishReason reason,
            Optional<Completion.Usage> usage,
            Optional<Completion.Timings> timings,
            List<ToolCall> toolCalls)
            implements AnswerEvent {
        public Finished {
            toolCalls = List.copyOf(toolCalls);
        }
    }

    /** This provider cannot complete the response. */
    record Failed(Failure failure) implements AnswerEvent {}

    /** No event arrived before the consumer's timeout. */
    record Silence() implements AnswerEvent {}
}
