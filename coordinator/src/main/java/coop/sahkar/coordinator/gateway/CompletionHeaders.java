package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeadersBuilder;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.RouteStageMessage;
import coop.sahkar.proto.v1.Started;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Headers that say which way an answer came and how fast, unless the operator has that off. In an
 * answer of several choices the first route known is told, and the speed of the last choice.
 * Guarded by the answer that owns it.
 */
final class CompletionHeaders {
    /** Worker and blocks of each stage, head first. */
    static final String ROUTE = "x-sahkar-route";

    /** From the request's start at the head to its first token, in milliseconds. */
    static final String FIRST_TOKEN = "x-sahkar-first-token-ms";

    /** From the first to the last token, in milliseconds. */
    static final String DECODE = "x-sahkar-decode-ms";

    /** Parameters of the request that have less effect than asked for, or none. */
    static final String ADJUSTED = "x-sahkar-adjusted";

    /** Id of the model that answers, whatever the caller called it. */
    static final String MODEL = "x-sahkar-model";

    private static final Pattern NOT_PLAIN = Pattern.compile("[^A-Za-z0-9._:-]");

    private final @Nullable UnaryOperator<String> names;
    private final String historyField;
    private @Nullable String route;
    private boolean historyRewritten;

    /**
     * @param names what the caller calls a machine, by its id; null if nothing is told
     * @param historyField the request field that holds the conversation
     */
    CompletionHeaders(@Nullable UnaryOperator<String> names, String historyField) {
        this.historyField = historyField;
        this.names = names;
    }

    /** A response that says which of the request's parameters have less effect, or none. */
    static HttpResponse adjusted(HttpResponse response, List<String> names) {
        return names.isEmpty()
                ? response
                : response.mapHeaders(
                        headers -> headers.withMutations(all -> addAdjusted(all, names)));
    }

    private static void addAdjusted(HttpHeadersBuilder headers, List<String> names) {
        Set<String> all = new LinkedHashSet<>(names);
        all.addAll(headers.getAll(ADJUSTED));
        headers.set(ADJUSTED, String.join(", ", all));
    }

    void started(Started started) {
        historyRewritten |= started.getHistoryRewritten();
        UnaryOperator<String> called = names;
        if (route == null && called != null) {
            route =
                    started.getRouteList().stream()
                            .map(stage -> stage(stage, called))
                            .collect(Collectors.joining(", "));
        }
    }

    private static String stage(RouteStageMessage stage, UnaryOperator<String> called) {
        // From another machine: no line may be smuggled into a header.
        String worker = NOT_PLAIN.matcher(called.apply(stage.getWorkerId())).replaceAll("_");
        return "%s;blocks=%d-%d"
                .formatted(worker, stage.getSpan().getFirst(), stage.getSpan().getEnd() - 1);
    }

    /** Adds what is known when an answer begins. */
    void addTo(ResponseHeadersBuilder headers) {
        if (historyRewritten) {
            headers.set(ADJUSTED, historyField);
        }
        String known = route;
        if (known != null
                && !known.isEmpty()
                && known.length() <= GatewayLimits.MAX_ROUTE_HEADER_CHARS) {
            headers.set(ROUTE, known);
        }
    }

    /** Adds what is known when it is complete. */
    void finished(ResponseHeadersBuilder headers, Finished end) {
        if (names != null) {
            headers.setLong(FIRST_TOKEN, end.getFirstTokenMicros() / 1_000);
            headers.setLong(DECODE, end.getDecodeMicros() / 1_000);
        }
    }
}
