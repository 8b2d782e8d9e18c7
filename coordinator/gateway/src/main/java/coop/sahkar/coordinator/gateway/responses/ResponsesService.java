package coop.sahkar.coordinator.gateway.responses;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.coordinator.gateway.request.ReasoningCipher;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Serves {@code POST /v1/responses} and the stored responses. */
public final class ResponsesService extends JsonService {
    private static final int ID_BYTES = 20;

    private final SecureRandom random = new SecureRandom();
    private final ResponseStore store = new ResponseStore();
    private final CompletionDispatcher dispatcher;
    private final Time time;
    private final ReasoningCipher cipher;
    private final Forwarder forwarder;

    public ResponsesService(CompletionDispatcher dispatcher, Forwarder forwarder) {
        this.forwarder = forwarder;
        this.dispatcher = dispatcher;
        this.cipher = new ReasoningCipher(dispatcher.runner().pool().dashboard()::pseudonymKey);
        this.time = dispatcher.runner().time();
    }

    @Override
    protected boolean acceptsImages() {
        return true;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        return serveAtOwner(context, httpRequest, () -> create(context, httpRequest));
    }

    /** Wraps another endpoint whose requests may refer to stored responses. */
    public HttpService atOwner(JsonService endpoint) {
        return new JsonService() {
            @Override
            protected boolean acceptsImages() {
                return true;
            }

            @Override
            public HttpResponse handle(
                    ServiceRequestContext context, AggregatedHttpRequest request) {
                return serveAtOwner(context, request, () -> endpoint.handle(context, request));
            }
        };
    }

    /** A conversation continues on the coordinator that stores its latest turn. */
    private HttpResponse serveAtOwner(
            ServiceRequestContext context,
            AggregatedHttpRequest request,
            Supplier<HttpResponse> local) {
        if (!forwarder.canForward(context)) {
            return local.get();
        }
        ObjectNode body = Json.object(request.content().array());
        String id = body.path("previous_response_id").asString("");
        return forwarder.serveAt(
                ownerOf(id.isEmpty() ? ItemReferences.lastId(body) : id), context, request, local);
    }

    private Optional<String> ownerOf(String responseOrItemId) {
        return forwarder.ownerOf(responseOrItemId.replaceFirst("^[a-z]+_", ""));
    }

    private HttpResponse create(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {

        try {
            JsonFields fields =
                    dispatcher
                            .runner()
                            .models()
                            .parseWithDefaultModel(httpRequest.content().array());
            String missingId = ItemReferences.resolve(fields.object(), id -> findItem(id, context));
            if (missingId != null) {
                return OpenAiErrors.httpError(
                        404,
                        "No item '%s' is stored here; send its content instead."
                                .formatted(missingId),
                        null);
            }
            return dispatcher.start(read(fields, context), context);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
    }

    /** Parses a request whose prompt tokens are to be counted. */
    public Call read(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        JsonFields fields =
                dispatcher.runner().models().parseWithDefaultModel(httpRequest.content().array());
        ItemReferences.resolve(fields.object(), id -> findItem(id, context));
        return read(fields, context);
    }

    private Call read(JsonFields fields, ServiceRequestContext context) {
        ResponseRequest parsed =
                ResponseRequest.read(
                        fields,
                        previousResponse(fields, context),
                        cipher,
                        RequestIds.of(context),
                        random.nextLong(1, Long.MAX_VALUE));
        return new Call(
                parsed.request(),
                ModelDefaults.NONE,
                ResponseRequest.allowsTruncation(fields),
                selected -> format(withSelection(parsed, fields, selected), Callers.of(context)));
    }

    private static ResponseRequest withSelection(
            ResponseRequest parsed, JsonFields fields, OpenAiRequest selected) {
        fields.object().put("model", selected.generate().getModel());
        // The response repeats these fields.
        ModelDefaults.parse(selected.generate().getAppliedDefaults())
                .filter(Set.of(DefaultParameter.TEMPERATURE, DefaultParameter.TOP_P)::contains)
                .byName()
                .forEach((name, value) -> fields.object().put(name, Double.parseDouble(value)));
        return new ResponseRequest(
                selected, fields, parsed.history(), parsed.tools(), parsed.store());
    }

    private ResponseStore.@Nullable StoredResponse previousResponse(
            JsonFields fields, ServiceRequestContext context) {
        String previousId = fields.text("previous_response_id");
        if (previousId == null) {
            return null;
        }
        ResponseStore.StoredResponse stored = findToContinue(previousId, context);
        if (stored == null) {
            throw new InvalidRequestException(
                    "previous_response_id",
                    "previous_response_id names no response that is stored here; send the conversation"
                            + " as input.");
        }
        return stored;
    }

    /** Stored text must not reach workers that its own request excluded. */
    private ResponseStore.@Nullable StoredResponse findToContinue(
            String id, ServiceRequestContext context) {
        Caller caller = Callers.of(context);
        ResponseStore.StoredResponse stored = store.find(id, caller.account(), time.unixMillis());
        if (stored != null && !covers(explicit(stored.servedBy()), explicit(caller.servedBy()))) {
            throw new InvalidRequestException(
                    ServedBy.FIELD,
                    "The stored response is restricted to the workers of %s; set served_by to those accounts or some of them."
                            .formatted(String.join(", ", explicit(stored.servedBy()))));
        }
        if (stored != null && !explicit(stored.servedBy()).contains(ServedBy.ANYONE)) {
            Callers.update(context, Caller::withFixedServedBy);
        }
        return stored;
    }

    /** Replaces the empty {@code served_by} list by what it means in this pool. */
    private List<String> explicit(List<String> servedBy) {
        boolean needConsent = dispatcher.runner().pool().access().guests().needConsent();
        return servedBy.isEmpty()
                ? List.of(needConsent ? ServedBy.MEMBERS : ServedBy.ANYONE)
                : servedBy;
    }

    private boolean covers(List<String> allowed, List<String> requested) {
        List<String> added = requested.stream().filter(entry -> !allowed.contains(entry)).toList();
        return added.isEmpty()
                || allowed.contains(ServedBy.ANYONE)
                || (allowed.contains(ServedBy.MEMBERS)
                        && !dispatcher.runner().pool().standings().allowsGuests(added));
    }

    /** Finds an item of a stored response; an item's id contains its response's id. */
    private @Nullable JsonNode findItem(String id, ServiceRequestContext context) {
        String responseId = id.replaceFirst("^[a-z]+_", "resp_").replaceFirst("(?<=.{6})_.*", "");
        ResponseStore.StoredResponse stored = findToContinue(responseId, context);
        for (JsonNode item :
                stored == null ? List.<JsonNode>of() : stored.response().path("output")) {
            if (item.path("id").asString("").equals(id)) {
                return item;
            }
        }
        return null;
    }

    private ResponsesFormat format(ResponseRequest request, Caller caller) {
        byte[] idBytes = new byte[ID_BYTES];
        random.nextBytes(idBytes);
        String id = "resp_" + forwarder.idPrefix() + HexFormat.of().formatHex(idBytes);
        long now = time.unixMillis();
        return new ResponsesFormat(
                id,
                now / 1_000,
                request.fields(),
                new ResponseItems(
                        id.replaceFirst("resp_", ""),
                        request.tools(),
                        request.request().hidesReasoning(),
                        request.encryptsReasoning() ? cipher : null),
                request.request().callRules(),
                (response, message) -> {
                    if (request.store()) {
                        storeResponse(id, caller, request, response, message);
                    }
                });
    }

    private void storeResponse(
            String id,
            Caller caller,
            ResponseRequest request,
            ObjectNode response,
            ObjectNode message) {
        boolean readsImages =
                dispatcher.images().areReadBy(request.request().generate().getModel());
        ArrayNode messages =
                readsImages
                        ? request.history().deepCopy()
                        : ResponseStore.withoutImages(request.history());
        messages.add(message);
        ResponseStore.StoredResponse stored =
                new ResponseStore.StoredResponse(
                        caller.account(), messages, response, caller.servedBy());
        boolean truncates = ResponseRequest.allowsTruncation(request.fields());
        if (!store.put(
                id, truncates ? ResponseStore.truncated(stored) : stored, time.unixMillis())) {
            response.put("store", false);
        }
    }

    /** {@code GET} and {@code DELETE} of {@code /v1/responses/{id}}. */
    public HttpResponse serveStored(ServiceRequestContext context, HttpRequest request) {
        String id = String.valueOf(context.pathParam("id"));
        return forwarder.serveAt(
                ownerOf(id),
                context,
                AggregatedHttpRequest.of(request.headers()),
                () -> serveStored(context, request, id));
    }

    private HttpResponse serveStored(
            ServiceRequestContext context, HttpRequest request, String id) {
        String account = Callers.of(context).account();
        long now = time.unixMillis();
        if (request.method() == HttpMethod.DELETE) {
            ObjectNode body = Json.object().put("id", id).put("object", "response");
            return store.remove(id, account, now)
                    ? Json.response(200, body.put("deleted", true))
                    : notFound();
        }
        ResponseStore.StoredResponse stored = store.find(id, account, now);
        return stored == null ? notFound() : Json.response(200, stored.response());
    }

    private static HttpResponse notFound() {
        return OpenAiErrors.httpError(404, "No such response is stored here.", null);
    }
}
