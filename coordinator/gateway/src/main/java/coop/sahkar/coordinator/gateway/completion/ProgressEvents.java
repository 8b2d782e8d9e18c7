package coop.sahkar.coordinator.gateway.completion;

import com.linecorp.armeria.common.HttpData;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.RouteStageMessage;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Progress events for a client that asked for them: queue position, model loading, prefill
 * progress, the route, and route repairs. Each is an ordinary stream event with {@code "object":
 * "sahkar.progress"} and no choices. Guarded by the response that owns this object.
 */
public final class ProgressEvents {
    /** The request header that enables progress events. */
    public static final String REQUEST_HEADER = "x-sahkar-progress";

    private static final int PING_MILLIS = 1_000;
    private static final int HEADERS_MILLIS = 300;

    private final @Nullable UnaryOperator<String> workerNames;
    private final UnaryOperator<String> machineNames;
    private @Nullable GenerationRun run;
    private int promptTokens;

    /**
     * Creates the progress events of one response.
     *
     * @param workerNames maps a worker id to the name shown to the client; null if routes are
     *     hidden
     * @param machineNames maps a worker id to its machine's display name
     */
    public ProgressEvents(
            @Nullable UnaryOperator<String> workerNames, UnaryOperator<String> machineNames) {
        this.workerNames = workerNames;
        this.machineNames = machineNames;
    }

    /** Shortens the ping and header delays so that progress arrives promptly. */
    public static GatewayTimeouts withFastPings(GatewayTimeouts defaults) {
        return defaults.withPings(PING_MILLIS, HEADERS_MILLIS);
    }

    public void onRunBegin(GenerationRun newRun) {
        run = newRun;
    }

    /** Returns the progress events, if any, for a generation event. */
    public List<HttpData> eventsFor(GenerationEvent event) {
        return switch (event.getEventCase()) {
            case STARTED -> {
                promptTokens = event.getStarted().getPromptTokens();
                List<HttpData> route =
                        routeEvents(
                                event.getStarted().getRouteList(),
                                event.getStarted().getGuestWorkers(),
                                event.getStarted().getEngine(),
                                event.getStarted().getOwnWeights());
                yield route.isEmpty()
                        ? prefillEvents(0, promptTokens)
                        : route; // either one ends the waiting
            }
            case REROUTED ->
                    routeEvents(
                            event.getRerouted().getRouteList(),
                            event.getRerouted().getGuestWorkers(),
                            event.getRerouted().getEngine(),
                            event.getRerouted().getOwnWeights());
            case PREFILLED -> {
                Heartbeat beat = event.getPrefilled().getHeartbeat();
                yield event.getPrefilled().hasHeartbeat()
                        ? prefillEvents(beat.getPosition(), beat.getTarget())
                        : prefillEvents(event.getPrefilled().getPositions(), promptTokens);
            }
            case DELTA, FINISHED, FAILED, LEAVING, EVENT_NOT_SET -> List.of();
        };
    }

    private static List<HttpData> prefillEvents(int done, int total) {
        ObjectNode json = progress("reading").put("done", done).put("total", total);
        return List.of(ServerSentEvents.event(Json.bytes(json)));
    }

    private List<HttpData> routeEvents(
            List<RouteStageMessage> stages, boolean guests, String engine, boolean ownWeights) {
        UnaryOperator<String> displayName = workerNames;
        if (displayName == null || stages.isEmpty()) {
            return List.of();
        }
        ObjectNode json = progress("answering").put("guest_workers", guests);
        if (!engine.isEmpty()) {
            json.put("engine", engine).put("own_weights", ownWeights);
        }
        ArrayNode route = json.putArray("route");
        for (RouteStageMessage stage : stages) {
            ObjectNode stageJson =
                    route.addObject()
                            .put("machine", displayName.apply(stage.getWorkerId()))
                            .put("name", machineNames.apply(stage.getWorkerId()));
            stageJson
                    .putArray("blocks")
                    .add(stage.getSpan().getFirst())
                    .add(stage.getSpan().getEnd());
        }
        return List.of(ServerSentEvents.event(Json.bytes(json)));
    }

    /**
     * Returns the event to send after a period of silence.
     *
     * @param reason the reason why there is no route; otherwise empty
     */
    public HttpData waitingEvent(String reason) {
        int inAccount = run == null ? 0 : run.accountQueuePosition();
        int inPool = run == null ? 0 : run.poolQueuePosition();
        OptionalInt percent = run == null || inPool == 0 ? OptionalInt.empty() : run.loadPercent();
        if (percent.isPresent()) {
            return ServerSentEvents.event(
                    Json.bytes(progress("loading").put("percent", percent.getAsInt())));
        }
        if (inAccount > 0 || inPool > 0) {
            ObjectNode json = progress("waiting").put("place", inPool > 0 ? inPool : inAccount);
            return ServerSentEvents.event(
                    Json.bytes(json.put("queue", inPool > 0 ? "pool" : "account")));
        }
        return reason.isEmpty()
                ? ApiFormat.pingComment(reason)
                : ServerSentEvents.event(Json.bytes(progress("mending")));
    }

    private static ObjectNode progress(String state) {
        return Json.object().put("object", "sahkar.progress").put("state", state);
    }
}
