package coop.sahkar.deploy.chat;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Part;
import coop.sahkar.proto.RouteStage;
import java.util.Locale;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** Formats the usage and timings of a completion for the terminal. */
public final class CompletionStats {
    private CompletionStats() {}

    /** Formats token counts, throughput, time to first token and the workers of the route. */
    public static String format(Completion completion, UnaryOperator<String> names) {
        String route =
                completion.answering().route().stream()
                        .map(stage -> formatStage(stage, names))
                        .collect(Collectors.joining(" > "));
        return String.format(
                Locale.ROOT,
                "%s%d tokens in, %d out, %.1f tokens/s, first after %d ms%s%s",
                completion.usage().estimated() ? "about " : "",
                completion.usage().promptTokens(),
                completion.usage().completionTokens(),
                completion.tokensPerSecond(),
                completion.timings().firstToken().toMillis(),
                route.isEmpty() ? "" : "\nthrough " + route,
                formatProviders(completion));
    }

    /** Names the providers if a fallback served or continued the completion; empty otherwise. */
    private static String formatProviders(Completion completion) {
        if (completion.tried().isEmpty() && !completion.continued()) {
            return "";
        }
        return "\nanswered by "
                + completion.parts().stream()
                        .map(Part::provider)
                        .collect(Collectors.joining(", then "));
    }

    private static String formatStage(RouteStage stage, UnaryOperator<String> names) {
        return names.apply(stage.workerId()) + " (layers " + HumanFormat.blocks(stage.span()) + ")";
    }
}
