package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.base.Release;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.operator.Publication;
import coop.sahkar.coordinator.operator.PublicationManager;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The HTTP endpoints for operator actions on the coordinators' own machines: publishing models and
 * running diagnostics. Lists combine those of all coordinators that respond.
 */
public final class MachineRoutes implements AutoCloseable {
    private static final int MAX_MODEL_NAME_LENGTH = 1_000;
    private static final String FINDINGS = "/v1/findings";
    private static final String PUBLICATIONS = "/v1/publications";
    private static final List<String> URGENCIES = List.of("now", "soon", "later");

    private final Time time;
    private final Forwarder forwarder;
    private final OperatorTools tools;
    private final FitRoute fit;
    private final PublicationManager publications;
    private final Optional<LeaderLoop> adoptions;

    public MachineRoutes(GatewayPool pool, OperatorTools tools, Forwarder forwarder) {
        this.forwarder = forwarder;
        this.time = pool.time();
        this.tools = tools;
        this.fit = new FitRoute(pool, tools);
        this.publications =
                new PublicationManager(
                        tools, id -> isServed(pool, id), id -> coverage(pool, id), time);
        this.adoptions = pool.adoptedModels().map(models -> models.loop(publications));
    }

    /** Starts publishing adopted models, which needs a listening gateway. */
    public void start() {
        adoptions.ifPresent(LeaderLoop::start);
    }

    /** A publication ends once workers hold every layer, even if the model then fails. */
    private static Optional<Boolean> isServed(GatewayPool pool, String modelId) {
        return pool.models().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .findFirst()
                .map(model ->
                        (model.getHolders() > 0
                                        || model.getState() == ModelState.MODEL_STATE_ON_DEMAND)
                                && !ModelStates.isBeingCopied(coverage(pool, modelId)))
                // A model that only drafts is not listed, and its heads fetch it from the hub.
                .or(() -> Optional.of(true).filter(_ -> coverage(pool, modelId).getDraftOnly()));
    }

    private static ModelCoverage coverage(GatewayPool pool, String modelId) {
        return pool.status().getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .findFirst()
                .orElse(ModelCoverage.getDefaultInstance());
    }

    /** Returns the services by path. */
    public Map<String, HttpService> services() {
        return Map.of(
                "/v1/fit",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::fit)),
                FINDINGS,
                new AdminEndpoint(Map.of(HttpMethod.GET, this::findings)),
                PUBLICATIONS,
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::list, HttpMethod.POST, this::publish)),
                "/v1/publications/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::stop)));
    }

    private HttpResponse findings(AdminRequest request) {
        try {
            Map<String, Object> fields = new LinkedHashMap<>();
            fields.put("object", "list");
            fields.put(
                    "data",
                    mergeFindings(gather(request, FINDINGS, Map.of("data", tools.diagnose()))));
            fields.put("software", Release.current().name());
            fields.put("now", time.unixMillis() / 1_000);
            return Json.response(200, fields);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return OpenAiErrors.response(Problems.coordinatorStopping());
        }
    }

    /** Lists each finding once, most urgent first, with the coordinators that report it. */
    private static List<JsonNode> mergeFindings(Map<String, ObjectNode> lists) {
        Map<JsonNode, JsonNode> byText = new LinkedHashMap<>();
        lists.forEach((coordinator, list) -> {
            for (JsonNode finding : list.path("data")) {
                JsonNode merged = byText.computeIfAbsent(finding.path("what"), _ -> finding);
                if (lists.size() > 1) {
                    merged.withArrayProperty("coordinators").add(coordinator);
                }
            }
        });
        return byText.values().stream()
                .sorted(
                        Comparator.comparingInt(
                                finding -> URGENCIES.indexOf(finding.path("urgency").asString(""))))
                .toList();
    }

    private Map<String, ObjectNode> gather(AdminRequest request, String path, Map<String, ?> own) {
        return forwarder.gather(request.context(), path, Json.object(Json.bytes(own)));
    }

    private Map<String, ObjectNode> publicationLists(AdminRequest request) {
        List<?> jobs = publications.all().stream().map(this::json).toList();
        return gather(
                request, PUBLICATIONS, Map.of("files", tools.publishableFiles(), "data", jobs));
    }

    private HttpResponse list(AdminRequest request) {
        Collection<ObjectNode> lists = publicationLists(request).values();
        ObjectNode json = Json.object().put("object", "list");
        for (String field : List.of("files", "data")) {
            lists.stream()
                    .flatMap(list -> list.path(field).valueStream())
                    .distinct()
                    .forEach(json.putArray(field)::add);
        }
        return Json.response(200, json);
    }

    /** Returns the first coordinator that can publish a file; empty for a model on a hub. */
    private Optional<String> ownerOfFile(AdminRequest request, String model) {
        if (!forwarder.canForward(request.context()) || !GgufFileName.isGguf(model)) {
            return Optional.empty();
        }
        return publicationLists(request).entrySet().stream()
                .filter(list ->
                        list.getValue().path("files").values().contains(Json.stringNode(model)))
                .map(Map.Entry::getKey)
                .findFirst();
    }

    private HttpResponse serveAt(
            Optional<String> owner, AdminRequest request, AdminEndpoint.Handler local) {
        return forwarder.serveAt(
                owner,
                request.context(),
                request.request(),
                () -> AdminEndpoint.run(local, request));
    }

    private HttpResponse fit(AdminRequest request) {
        String model = request.context().queryParams().get("model", "").strip();
        return serveAt(ownerOfFile(request, model), request, fit::get);
    }

    private HttpResponse publish(AdminRequest request) {
        String model = request.body().text("model", "").strip();
        if (model.length() > MAX_MODEL_NAME_LENGTH || !model.matches("\\P{Cntrl}+")) {
            throw new InvalidRequestException(
                    "model", "model must be a file on this machine, or hf.co/USER/REPO:Q4_K_M.");
        }
        var options =
                new OperatorTools.Options(
                        request.body().flag("replace"), request.body().flag("without_draft"));
        return serveAt(
                ownerOfFile(request, model),
                request,
                _ -> Json.response(200, json(publications.start(model, options))));
    }

    private HttpResponse stop(AdminRequest request) {
        String id = request.pathParam("id");
        String localId = id.replaceFirst("^" + forwarder.idPrefix() + "-", "");
        return serveAt(
                forwarder.ownerOf(id),
                request,
                _ -> Json.response(200, json(publications.stop(localId))));
    }

    private Map<String, Object> json(Publication publication) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "publication");
        fields.put("id", forwarder.idPrefix() + "-" + publication.id());
        fields.put("model", publication.model());
        fields.put("step", publication.step().name().toLowerCase(Locale.ROOT));
        fields.put("done_bytes", publication.doneBytes());
        fields.put("total_bytes", publication.totalBytes());
        fields.put("notes", publication.notes());
        fields.put("full_id", publication.modelId());
        fields.put("problem", publication.problem());
        return fields;
    }

    @Override
    public void close() {
        adoptions.ifPresent(LeaderLoop::close);
        publications.close();
    }
}
