package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeadersBuilder;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.Rerouted;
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
 * Response headers that report a completion's route and latency, unless the operator has disabled
 * them. With several choices, they report the first known route and the last choice's latency.
 * Guarded by the response that owns this object.
 */
public final class CompletionHeaders {
    /** The worker and layers of each stage, head first. */
    public static final String ROUTE = "x-sahkar-route";

    /** Time to first token, measured at the head, in milliseconds. */
    public static final String FIRST_TOKEN = "x-sahkar-first-token-ms";

    /** Time from the first to the last token, in milliseconds. */
    public static final String DECODE = "x-sahkar-decode-ms";

    /** Request parameters that were ignored or only partly honored. */
    public static final String ADJUSTED = "x-sahkar-adjusted";

    /** The id of the serving model, whichever name or alias the caller used. */
    public static final String MODEL = "x-sahkar-model";

    /** The product of the last external engine that took part; absent if none did. */
    public static final String ENGINE = "x-sahkar-engine";

    /**
     * {@code own} if a donor's own copy of the weights took part, and otherwise {@code published}.
     */
    public static final String WEIGHTS = "x-sahkar-weights";

    private static final Pattern UNSAFE_CHARS = Pattern.compile("[^A-Za-z0-9._:-]");

    private final @Nullable UnaryOperator<String> workerNames;
    private final String historyField;
    private final ReasoningBudget budget;
    private final Set<String> adjusted = new LinkedHashSet<>();
    private @Nullable String route;
    private boolean guestsTookPart;
    private boolean hasStarted;
    private String engine = "";
    private boolean ownWeights;

    /**
     * Creates the headers of one response.
     *
     * @param workerNames maps a worker id to the name shown to the caller; null if routes are
     *     hidden
     * @param historyField the request field that holds the conversation
     * @param budget the request's reasoning budget, which is reported if the head does not apply it
     */
    CompletionHeaders(
            @Nullable UnaryOperator<String> workerNames,
            String historyField,
            ReasoningBudget budget) {
        this.budget = budget;
        this.historyField = historyField;
        this.workerNames = workerNames;
    }

    /** Adds the {@link #ADJUSTED} header for the given parameters, if there are any. */
    public static HttpResponse withAdjusted(HttpResponse response, List<String> parameters) {
        return parameters.isEmpty()
                ? response
                : response.mapHeaders(
                        headers -> headers.withMutations(all -> addAdjusted(all, parameters)));
    }

    private static void addAdjusted(HttpHeadersBuilder headers, List<String> parameters) {
        Set<String> all = new LinkedHashSet<>(parameters);
        headers.getAll(ADJUSTED).forEach(names -> all.addAll(List.of(names.split(", ", -1))));
        headers.set(ADJUSTED, String.join(", ", all));
    }

    void onRerouted(Rerouted rerouted) {
        guestsTookPart |= rerouted.getGuestWorkers();
        onEngine(rerouted.getEngine(), rerouted.getOwnWeights());
    }

    private void onEngine(String product, boolean own) {
        engine = product.isEmpty() ? engine : product;
        ownWeights |= own;
    }

    /**
     * Adds the engine to the last JSON object of a body or of a final event, in any API's format,
     * since the headers may have been sent before a failover.
     */
    HttpData withEngine(HttpData data) {
        if (engine.isEmpty()) {
            return data;
        }
        StringBuilder text = new StringBuilder(data.toStringUtf8());
        String json =
                Json.write(Json.object().put("product", engine).put("own_weights", ownWeights));
        return HttpData.ofUtf8(text.insert(text.lastIndexOf("}"), ",\"sahkar_engine\":" + json));
    }

    /** An own copy serves the model's name, so its response does not claim the id. */
    static Started withServedModel(Started started) {
        return started.getOwnWeights()
                ? started.toBuilder().setModelId(ModelNames.of(started.getModelId())).build()
                : started;
    }

    void onStarted(Started started) {
        guestsTookPart |= started.getGuestWorkers();
        hasStarted = true;
        onEngine(started.getEngine(), started.getOwnWeights());
        if (started.getHistoryRewritten()) {
            adjusted.add(historyField);
        }
        if (started.getCallsUnconstrained()) {
            adjusted.add("tools");
        }
        boolean requested = !budget.getParameter().isEmpty() && ReasoningBudgets.isLimited(budget);
        if (requested && !started.getReasoningBudgetApplied()) {
            adjusted.add(budget.getParameter());
        }

        UnaryOperator<String> displayName = workerNames;
        if (route == null && displayName != null) {
            route =
                    started.getRouteList().stream()
                            .map(stage -> formatStage(stage, displayName))
                            .collect(Collectors.joining(", "));
        }
    }

    private static String formatStage(RouteStageMessage stage, UnaryOperator<String> displayName) {
        // The name comes from another machine, so sanitize it to prevent header injection.
        String worker =
                UNSAFE_CHARS.matcher(displayName.apply(stage.getWorkerId())).replaceAll("_");
        return "%s;blocks=%d-%d"
                .formatted(worker, stage.getSpan().getFirst(), stage.getSpan().getEnd() - 1);
    }

    /** Adds the headers that are known when the completion starts. */
    void addTo(ResponseHeadersBuilder headers) {
        if (!adjusted.isEmpty()) {
            headers.set(ADJUSTED, String.join(", ", adjusted));
        }
        if (guestsTookPart) {
            headers.set(ServedByReader.HEADER, "guests");
        }
        if (hasStarted) {
            headers.set(WEIGHTS, ownWeights ? "own" : "published");
        }
        if (!engine.isEmpty()) {
            headers.set(ENGINE, engine);
        }
        String knownRoute = route;
        if (knownRoute != null
                && !knownRoute.isEmpty()
                && knownRoute.length() <= GatewayLimits.MAX_ROUTE_HEADER_CHARS) {
            headers.set(ROUTE, knownRoute);
        }
    }

    /** Adds the headers of a finished completion. */
    void addFinal(ResponseHeadersBuilder headers, Finished finished) {
        headers.set(ServedByReader.HEADER, guestsTookPart ? "guests" : "members");
        if (workerNames != null) {
            headers.setLong(FIRST_TOKEN, finished.getFirstTokenMicros() / 1_000);
            headers.setLong(DECODE, finished.getDecodeMicros() / 1_000);
        }
    }
}
