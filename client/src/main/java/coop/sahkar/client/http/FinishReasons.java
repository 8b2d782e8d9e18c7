package coop.sahkar.client.http;

import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.util.Locale;
import java.util.Optional;

/** Why an answer ended, in the words of many services. What none of them means is no success. */
final class FinishReasons {
    private FinishReasons() {}

    /** The reason; empty where a service says that it failed, or what nobody knows. */
    static Optional<FinishReason> reason(String said) {
        return switch (said.toLowerCase(Locale.ROOT)) {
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

    /** What it is when an answer ends without a reason that is one. */
    static AnswerEvent.Failed failure(String service, String said) {
        if (said.isEmpty()) {
            return new AnswerEvent.Failed(
                    Failure.of(
                            FailureKind.NETWORK,
                            "%s hung up before the end of its answer.".formatted(service)));
        }
        String lower = said.toLowerCase(Locale.ROOT);
        boolean passes = lower.matches(".*(error|resource|abort|cancel|timeout|overload).*");
        return new AnswerEvent.Failed(
                Failure.of(
                        passes ? FailureKind.OVERLOAD : FailureKind.BROKEN,
                        "%s ended its answer with \"%s\", which is no success."
                                .formatted(service, ErrorResponses.quoted(said))));
    }
}
