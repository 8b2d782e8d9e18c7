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
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.operator.Publication;
import coop.sahkar.coordinator.operator.PublicationManager;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;

/**
 * The HTTP endpoints for operator actions on the coordinator's own machine: publishing models and
 * running diagnostics.
 */
public final class MachineRoutes implements AutoCloseable {
    private static final int MAX_MODEL_NAME_LENGTH = 1_000;

    private final Time time;
    private final OperatorTools tools;
    private final FitRoute fit;
    private final PublicationManager publications;
    private final Optional<LeaderLoop> adoptions;

    public MachineRoutes(GatewayPool pool, OperatorTools tools) {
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
                                && !ModelStates.isBeingCopied(coverage(pool, modelId)));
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
                new AdminEndpoint(Map.of(HttpMethod.GET, fit::get)),
                "/v1/findings",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::findings)),
                "/v1/publications",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::list, HttpMethod.POST, this::publish)),
                "/v1/publications/{id}",
                new AdminEndpoint(Map.of(HttpMethod.DELETE, this::stop)));
    }

    private HttpResponse findings(AdminRequest request) {
        try {
            Map<String, Object> fields = new LinkedHashMap<>();
            fields.put("object", "list");
            fields.put("data", tools.diagnose());
            fields.put("software", Release.current().name());
            fields.put("now", time.unixMillis() / 1_000);
            return Json.response(200, fields);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return OpenAiErrors.response(Problems.coordinatorStopping());
        }
    }

    private HttpResponse list(AdminRequest request) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "list");
        fields.put("files", tools.publishableFiles());
        fields.put("data", publications.all().stream().map(MachineRoutes::json).toList());
        return Json.response(200, fields);
    }

    private HttpResponse publish(AdminRequest request) {
        String model = request.body().text("model", "").strip();
        if (model.length() > MAX_MODEL_NAME_LENGTH || !model.matches("\\P{Cntrl}+")) {
            throw new InvalidRequestException(
                    "model", "model must be a file on this machine, or hf.co/USER/REPO:Q4_K_M.");
        }
        return Json.response(200, json(publications.start(model, request.body().flag("replace"))));
    }

    private HttpResponse stop(AdminRequest request) {
        return Json.response(200, json(publications.stop(request.pathParam("id"))));
    }

    private static Map<String, Object> json(Publication publication) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "publication");
        fields.put("id", publication.id());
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
