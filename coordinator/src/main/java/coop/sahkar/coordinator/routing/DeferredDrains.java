package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.SessionId;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.function.LongSupplier;

/**
 * A plan's outcome in which a model goes on accepting requests while a response that began before
 * its drain still runs, since the model must stay loaded until then anyway. Later responses defer
 * nothing, so the waiting model gets the memory after at most two responses in a row.
 *
 * <p>It knows only the responses of this coordinator. Soft state. Thread-safe.
 */
final class DeferredDrains implements PlanOutcome {
    /** Beyond this the oldest response is forgotten. */
    private static final int MAX_RESPONSES = 4096;

    /** An older response defers nothing, in case its ticket is never released. */
    private static final long MAX_RESPONSE_MILLIS = 4 * 60 * 60_000L;

    private record Response(String modelId, long startMillis) {}

    private final PlanOutcome plan;
    private final LongSupplier unixMillis;
    private final SequencedMap<SessionId, Response> responses = new LinkedHashMap<>();

    DeferredDrains(PlanOutcome plan, LongSupplier unixMillis) {
        this.plan = plan;
        this.unixMillis = unixMillis;
    }

    synchronized void onRouted(SessionId session, String modelId) {
        responses.remove(session);
        if (!plan.isDraining(modelId)) {
            responses.put(session, new Response(modelId, unixMillis.getAsLong()));
        }
        if (responses.size() > MAX_RESPONSES) {
            responses.pollFirstEntry();
        }
    }

    synchronized void onReleased(SessionId session) {
        responses.remove(session);
    }

    @Override
    public boolean isDraining(String modelId) {
        return plan.isDraining(modelId) && !hasEarlierResponse(modelId);
    }

    private synchronized boolean hasEarlierResponse(String modelId) {
        long oldestMillis = unixMillis.getAsLong() - MAX_RESPONSE_MILLIS;
        return responses.values().stream()
                .anyMatch(response ->
                        response.modelId().equals(modelId)
                                && response.startMillis() > oldestMillis);
    }

    @Override
    public String reason(String modelId) {
        return plan.reason(modelId);
    }

    @Override
    public Optional<ReplacementFailure> failure(ModelRecord model) {
        return plan.failure(model);
    }

    @Override
    public boolean isFrozen() {
        return plan.isFrozen();
    }

    @Override
    public boolean isMoving(String modelId) {
        return plan.isMoving(modelId);
    }
}
