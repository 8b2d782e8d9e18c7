package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** {@code POST /v1/responses}, and what is kept of its answers. */
final class ResponsesService extends JsonService {
    private static final int ID_BYTES = 24;

    private final SecureRandom random = new SecureRandom();
    private final ResponseStore store = new ResponseStore();
    private final CompletionDispatcher answering;
    private final Time time;

    ResponsesService(CompletionDispatcher answering) {
        this.answering = answering;
        this.time = answering.runner().time();
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        Caller caller = Callers.of(context);
        String account = caller.account();
        try {
            JsonFields asked = answering.runner().models().asked(whole.content().array());
            String missing = ItemReferences.resolve(asked.object(), id -> item(id, account));
            if (missing != null) {
                return OpenAiErrors.plain(
                        404, "No item '%s' is kept here; say it again.".formatted(missing), null);
            }
            ResponseRequest request = read(asked, context);
            ResponsesFormat format = format(request, account);
            return ResponseRequest.truncates(asked)
                    ? answering.startFitting(request.request(), format, caller)
                    : answering.start(request.request(), format, caller);
        } catch (InvalidRequestException refused) {
            return OpenAiErrors.response(refused.problem());
        }
    }

    /** What a request would have generated, to have its tokens counted. */
    GenerateRequest counted(ServiceRequestContext context, AggregatedHttpRequest whole) {
        String account = Callers.of(context).account();
        JsonFields asked = answering.runner().models().asked(whole.content().array());
        ItemReferences.resolve(asked.object(), id -> item(id, account));
        return read(asked, context).request().generate();
    }

    private ResponseRequest read(JsonFields asked, ServiceRequestContext context) {
        return ResponseRequest.read(
                asked,
                before(asked, Callers.of(context).account()),
                RequestIds.of(context),
                random.nextLong(1, Long.MAX_VALUE));
    }

    private ResponseStore.@Nullable StoredResponse before(JsonFields asked, String account) {
        String previous = asked.text("previous_response_id");
        if (previous == null) {
            return null;
        }
        ResponseStore.StoredResponse kept = store.find(previous, account, time.unixMillis());
        if (kept == null) {
            throw new InvalidRequestException(
                    "previous_response_id",
                    "previous_response_id names no response that is kept here; send what was said"
                            + " as input.");
        }
        return kept;
    }

    /** An item of an answer that is kept: its id has that of the answer in it. */
    private @Nullable JsonNode item(String id, String account) {
        String answer = id.replaceFirst("^[a-z]+_", "resp_").replaceFirst("(?<=.{6})_.*", "");
        ResponseStore.StoredResponse kept = store.find(answer, account, time.unixMillis());
        for (JsonNode item : kept == null ? List.<JsonNode>of() : kept.response().path("output")) {
            if (item.path("id").asString("").equals(id)) {
                return item;
            }
        }
        return null;
    }

    private ResponsesFormat format(ResponseRequest request, String account) {
        byte[] name = new byte[ID_BYTES];
        random.nextBytes(name);
        String id = "resp_" + HexFormat.of().formatHex(name);
        long now = time.unixMillis();
        return new ResponsesFormat(
                id,
                now / 1_000,
                request.asked(),
                request.tools(),
                request.request().calls(),
                (response, message) -> {
                    if (request.store()) {
                        keep(id, account, request, response, message);
                    }
                });
    }

    private void keep(
            String id,
            String account,
            ResponseRequest request,
            ObjectNode response,
            ObjectNode message) {
        ArrayNode messages = request.said().deepCopy().add(message);
        ResponseStore.StoredResponse kept =
                new ResponseStore.StoredResponse(account, messages, response);
        boolean truncates = ResponseRequest.truncates(request.asked());
        store.put(id, truncates ? ResponseStore.truncated(kept) : kept, time.unixMillis());
    }

    /** {@code GET} and {@code DELETE} of {@code /v1/responses/{id}}. */
    HttpResponse kept(ServiceRequestContext context, HttpRequest request) {
        String id = String.valueOf(context.pathParam("id"));
        String account = Callers.of(context).account();
        long now = time.unixMillis();
        return switch (request.method()) {
            case GET -> {
                ResponseStore.StoredResponse kept = store.find(id, account, now);
                yield kept == null ? missing() : Json.response(200, kept.response());
            }
            case DELETE -> {
                ObjectNode gone = Json.object().put("id", id).put("object", "response");
                yield store.remove(id, account, now)
                        ? Json.response(200, gone.put("deleted", true))
                        : missing();
            }
            default ->
                    OpenAiErrors.plain(405, "This path takes GET and DELETE.", null)
                            .mapHeaders(headers ->
                                    headers.withMutations(h -> h.set("allow", "GET, DELETE")));
        };
    }

    private static HttpResponse missing() {
        return OpenAiErrors.plain(404, "No such response is kept here.", null);
    }
}
