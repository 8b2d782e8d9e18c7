package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.control.models.ModelFits;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.Fits;
import coop.sahkar.proto.Problem;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** {@code GET /v1/fit?model=}: how a published model, a hub model or a file would fit the pool. */
final class FitRoute {
    private static final int MAX_REFERENCE_CHARS = 1_000;
    private static final int MAX_CACHED = 64;
    private static final int MAX_WAIT_SECONDS = 20;

    private final GatewayPool pool;
    private final OperatorTools tools;

    /**
     * Headers are read one at a time, because a vocabulary takes much of a coordinator's memory.
     */
    private final Semaphore readPermit = new Semaphore(1, true);

    private final Map<String, Candidate> inspected = new ConcurrentHashMap<>();

    FitRoute(GatewayPool pool, OperatorTools tools) {
        this.pool = pool;
        this.tools = tools;
    }

    HttpResponse get(AdminRequest request) {
        String reference = request.context().queryParams().get("model", "").strip();
        if (reference.length() > MAX_REFERENCE_CHARS || !reference.matches("\\P{Cntrl}+")) {
            throw new InvalidRequestException(
                    "model",
                    "model must be a published model, a file on this machine, or hf.co/USER/REPO:Q4_K_M.");
        }
        try {
            Optional<Candidate> known =
                    ModelFits.find(state(), reference)
                            .or(() -> Optional.ofNullable(inspected.get(reference)));
            Candidate model = known.isPresent() ? known.get() : inspect(reference);
            return HttpResponse.of(
                    pool.fit(model)
                            .thenApply(fit -> Json.response(200, Fits.fields(fit)))
                            .exceptionally(FitRoute::overloaded));
        } catch (IOException | IllegalArgumentException e) {
            throw new InvalidRequestException("model", String.valueOf(e.getMessage()));
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            return OpenAiErrors.response(Problems.coordinatorStopping());
        }
    }

    /** Responds to a full queue of plans, and rethrows any other failure. */
    static HttpResponse overloaded(Throwable thrown) {
        if (thrown.getCause() instanceof RejectedExecutionException busy) {
            return OpenAiErrors.response(
                    Problem.of(Problem.Kind.OVERLOADED, String.valueOf(busy.getMessage())));
        }
        throw new CompletionException(thrown);
    }

    private PoolState state() {
        return pool.accessControl().accounts().localState();
    }

    private Candidate inspect(String reference) throws IOException, InterruptedException {
        if (!readPermit.tryAcquire(MAX_WAIT_SECONDS, TimeUnit.SECONDS)) {
            throw new IOException("Another model is being checked; try again in a moment.");
        }
        try {
            Candidate model = ModelFits.candidate(state(), tools.inspect(reference), reference);
            if (inspected.size() >= MAX_CACHED) {
                inspected.clear();
            }
            if (!reference.startsWith("/")) { // a file may be replaced
                inspected.put(reference, model);
            }
            return model;
        } finally {
            readPermit.release();
        }
    }
}
