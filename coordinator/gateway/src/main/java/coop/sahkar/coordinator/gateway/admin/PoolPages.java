package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.LargePacketProbe;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.control.status.PoolHealth;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.Sunset;
import coop.sahkar.coordinator.gateway.generation.PoolMetrics;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.Viewers;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.governance.reply.PoolReplies.Health;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.v1.ModelStatus;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Serves the informational endpoints: models, health and the plain-text welcome page. */
public final class PoolPages {
    private final GatewayPool pool;
    private final ModelResolver finder;
    private final VisibilityPolicy visibilityRules;

    public PoolPages(GatewayPool pool, ModelResolver finder, VisibilityPolicy visibilityRules) {
        this.visibilityRules = visibilityRules;
        this.pool = pool;
        this.finder = finder;
    }

    /** {@code GET /v1/models}. */
    public HttpResponse models(ServiceRequestContext context) {
        ObjectNode list = Json.object();
        list.put("object", "list");
        list.put("has_more", false); // Anthropic's clients expect this field
        ArrayNode data = list.putArray("data");
        pool.models().stream()
                .filter(model -> !Sunset.isPast(model, pool.time().unixMillis()))
                .forEach(model -> data.add(json(context, model)));
        pool.aliases()
                .forEach((alias, models) ->
                        finder.choose(alias)
                                .ifPresent(model -> {
                                    ObjectNode entry =
                                            json(context, model)
                                                    .put("id", alias)
                                                    .put("display_name", alias);
                                    models.forEach(entry.putArray("alias_for")::add);
                                    data.add(entry);
                                }));
        return Json.response(200, list);
    }

    /** {@code GET /v1/models/{id}}: by id or unambiguous name. */
    public HttpResponse model(ServiceRequestContext context, String name) {
        List<ModelStatus> found =
                finder.find(name).stream()
                        .filter(model -> !Sunset.isPast(model, pool.time().unixMillis()))
                        .toList();
        if (found.size() == 1) {
            return Json.response(200, json(context, found.getFirst()));
        }
        String message =
                found.isEmpty()
                        ? "No such model is published; GET /v1/models lists those that are."
                        : "Several models have this name; use the full id from GET /v1/models.";
        return OpenAiErrors.response(Problem.of(Problem.Kind.MODEL_NOT_FOUND, message));
    }

    private ObjectNode json(ServiceRequestContext context, ModelStatus named) {
        ModelStatus model =
                visibilityRules.visibility(context) == PageVisibility.NAMES
                        ? Viewers.of(context).seesAll() ? named : AddressRedactor.redact(named)
                        : visibilityRules.names().redact(named);
        ObjectNode json = Json.object();
        json.put("id", finder.shortId(model));
        json.put("full_id", model.getModelId());
        json.put("object", "model");
        json.put("type", "model");
        json.put("display_name", model.getName());
        json.put("created_at", Instant.ofEpochMilli(model.getPublishedAtMillis()).toString());
        json.put("created", model.getPublishedAtMillis() / 1_000);
        json.put("owned_by", "sahkar");
        json.put("name", model.getName());
        json.put("architecture", model.getArchitecture());
        json.put("encoder", model.getEncoder());
        json.put("vision", model.getVision());
        json.put("reasoning", ReasoningSupport.of(model) != ReasoningSupport.NONE);
        json.put("reasoning_optional", ReasoningSupport.of(model) == ReasoningSupport.OPTIONAL);
        json.put("quantization", model.getQuantization());
        json.put("context_length", model.getContextLength());
        json.put("ready", model.getReady());
        json.put("needs_anyone", model.getNeedsAnyone());
        json.put("state", ModelStates.label(model));
        json.put("load_percent", model.getLoadPercent());
        json.put("pinned", model.getPinned());
        json.put("licence", model.getLicence());
        ObjectNode sampling = json.putObject("sampling");
        new TreeMap<>(model.getSamplingMap()).forEach(sampling::put);
        json.putPOJO(
                "defaults",
                ModelDefaults.of(pool.defaults(model.getModelId()).getValuesMap()).toJson());
        json.put("explanation", model.getExplanation().isEmpty() ? null : model.getExplanation());
        if (model.getGoneAtMillis() == 0) {
            json.putNull("withdrawn_at");
        } else {
            json.put("withdrawn_at", model.getGoneAtMillis() / 1_000);
        }
        return json;
    }

    /**
     * {@code GET /health/live}: the liveness check. A query gets a reply with as much padding, for
     * {@link LargePacketProbe}.
     */
    public HttpResponse live(@Nullable String query) {
        ObjectNode json = Json.object();
        json.put("status", "live");
        HttpResponse response = Json.response(200, json);
        return query == null
                ? response
                : response.mapHeaders(headers ->
                        headers.toBuilder()
                                .set(
                                        "x-padding",
                                        "x"
                                                .repeat(
                                                        Math.min(
                                                                query.length(),
                                                                LargePacketProbe.LARGE_PATH_CHARS)))
                                .build());
    }

    /**
     * {@code GET /health} and {@code /health/ready}: 200 if the coordinator can serve requests,
     * otherwise 503.
     */
    public HttpResponse ready() {
        Optional<String> problem = pool.unreadiness();
        boolean ready = problem.isEmpty();
        PoolHealth health = pool.health();
        return Json.response(
                ready ? 200 : 503,
                new Health(
                        ready ? "ready" : "not ready",
                        problem.stream()
                                .map(reason -> "Not ready, because " + reason + ".")
                                .toList(),
                        pool.transport().tls().map(PoolPages::poolId),
                        health.coordinatorId(),
                        unlessEmpty(health.leaderId()),
                        health.generation(),
                        health.presentWorkers(),
                        PoolMetrics.readyModels(pool.models()),
                        pool.models().size()));
    }

    /** Tells pools apart: the SHA-256 of the CA's public key. */
    private static String poolId(NodeTls tls) {
        return Sha256.hexOf(tls.credentials().authority().getPublicKey().getEncoded());
    }

    /** {@code GET /}. */
    public HttpResponse welcome() {
        return HttpResponse.of(
                MediaType.PLAIN_TEXT_UTF_8,
                """
                This is a Sahkar coordinator: the gateway to a cooperative pool of language models.

                GET  /v1/models             list the pool's models
                POST /v1/chat/completions   chat completions (OpenAI API), with streaming
                POST /v1/completions        text completions (OpenAI API), with streaming
                POST /v1/messages           messages (Anthropic API)
                POST /tokenize, /detokenize convert text to tokens and back
                POST /api/chat, /api/generate; GET /api/tags: Ollama API
                GET  /health                health checks (/health/live, /health/ready)
                GET  /status                which worker holds which layers, and what is missing
                GET  /v1/pool               pool summary (/v1/pool/events, /v1/pool/machines)
                GET  /metrics               Prometheus metrics
                GET  /v1/policy             limits, data retention and privacy
                GET  /v1/usage              your usage
                GET  /v1/proposals          proposals that members vote on

                Point an OpenAI client's base URL at this address followed by /v1; use your API key,
                or any placeholder if you have none.
                In a browser, this address shows a page for chatting and for viewing the pool.
                The same port serves gRPC to workers and to the Java client.
                """);
    }
}
