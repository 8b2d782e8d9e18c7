package coop.sahkar.client.http;

import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.util.Locale;
import java.util.Optional;

/** Maps the finish reasons of many providers. An unknown reason counts as a failure. */
final class FinishReasons {
    private FinishReasons() {}

    /** Returns the finish reason; empty if the value reports an error or is unknown. */
    static Optional<FinishReason> parse(String value) {
        return switch (value.toLowerCase(Locale.ROOT)) {
            case "stop", "end_turn", "stop_sequence", "eos", "eos_token", "complete", "finished" ->
                    Optional.of(FinishReason.STOP);
            case "length",
                    "max_tokens",
                    "max_output_tokens",
                    "model_length",
                    "model_context_window_exceeded" ->
                    Optional.of(FinishReason.LENGTH);
            case "tool_calls", "tool_call", "tool_use", "function_call" ->
                    Optional.of(FinishReason.TOOL_CALLS);
            case "content_filter",
                    "refusal",
                    "safety",
                    "recitation",
                    "blocklist",
                    "prohibited_content",
                    "sensitive",
                    "error_toxic" ->
                    Optional.of(FinishReason.FILTERED);
            default -> Optional.empty();
        };
    }

    /**
     * Returns the failure for a response that ended with a missing or unsuccessful finish reason.
     */
    static AnswerEvent.Failed failure(String service, String value) {
        if (value.isEmpty()) {
            return new AnswerEvent.Failed(
                    Failure.of(
                            FailureKind.NETWORK,
                            "%s closed the connection before the end of its response."
                                    .formatted(service)));
        }
        String lower = value.toLowerCase(Locale.ROOT);
        boolean isTransient = lower.matches(".*(error|resource|abort|cancel|timeout|overload).*");
        return new AnswerEvent.Failed(
                Failure.of(
                        isTransient ? FailureKind.OVERLOAD : FailureKind.BROKEN,
                        "%s ended its response with the unsuccessful finish reason \"%s\"."
                                .formatted(service, ErrorResponses.sanitize(value))));
    }
}
