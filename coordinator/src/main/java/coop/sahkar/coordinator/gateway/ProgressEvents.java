package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RouteStageMessage;
import java.util.List;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * What happens behind an answer, for a reader who asked to hear of it: the place in the queue, how
 * much of the prompt is read, which machines answer, and that others take over. Each is an event of
 * the stream like any other, with {@code "object": "sahkar.progress"} and no choices. Guarded by
 * the answer that owns it.
 */
final class ProgressEvents {
    /** The request's header that asks for it. */
    static final String ASK = "x-sahkar-progress";

    private static final int PING_MILLIS = 1_000;
    private static final int HEADERS_MILLIS = 300;

    private final AdmissionController admission;
    private final @Nullable UnaryOperator<String> names;
    private AdmissionController.@Nullable Applicant run;
    private int promptTokens;

    /**
     * @param names what the reader calls a machine, by its id; null if routes are not told
     */
    ProgressEvents(AdmissionController admission, @Nullable UnaryOperator<String> names) {
        this.admission = admission;
        this.names = names;
    }

    /** Who waits for what happens wants to hear of it soon. */
    static GatewayTimeouts eager(GatewayTimeouts usual) {
        return usual.withPings(PING_MILLIS, HEADERS_MILLIS);
    }

    void begun(AdmissionController.Applicant asking) {
        run = asking;
    }

    /** What an event is to the reader, if it is no part of the answer. */
    List<HttpData> of(GenerationEvent event) {
        return switch (event.getEventCase()) {
            case STARTED -> {
                promptTokens = event.getStarted().getPromptTokens();
                yield route(event.getStarted().getRouteList());
            }
            case REROUTED -> route(event.getRerouted().getRouteList());
            case PREFILLED -> {
                ObjectNode json = progress("reading");
                json.put("done", event.getPrefilled().getPositions());
                json.put("total", promptTokens);
                yield List.of(OpenAiFormat.event(Json.bytes(json)));
            }
            case DELTA, FINISHED, FAILED, LEAVING, EVENT_NOT_SET -> List.of();
        };
    }

    private List<HttpData> route(List<RouteStageMessage> stages) {
        UnaryOperator<String> called = names;
        if (called == null || stages.isEmpty()) {
            return List.of();
        }
        ObjectNode json = progress("answering");
        ArrayNode route = json.putArray("route");
        for (RouteStageMessage stage : stages) {
            ObjectNode one = route.addObject().put("machine", called.apply(stage.getWorkerId()));
            one.putArray("blocks").add(stage.getSpan().getFirst()).add(stage.getSpan().getEnd());
        }
        return List.of(OpenAiFormat.event(Json.bytes(json)));
    }

    /**
     * Nothing has come for a while.
     *
     * @param why in a sentence, where there is no route; else empty
     */
    HttpData waits(String why) {
        int place = run == null ? 0 : admission.place(run);
        if (place > 0) {
            return OpenAiFormat.event(Json.bytes(progress("waiting").put("place", place)));
        }
        return why.isEmpty()
                ? ApiFormat.comment(why)
                : OpenAiFormat.event(Json.bytes(progress("mending")));
    }

    private static ObjectNode progress(String state) {
        return Json.object().put("object", "sahkar.progress").put("state", state);
    }
}
