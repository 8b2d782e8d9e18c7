package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.Rerouted;
import coop.sahkar.proto.v1.Started;
import java.security.PublicKey;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Rewrites a head's events, because a donor may run a modified worker. What the coordinator knows
 * replaces what the head reports, and every count is bounded by the ticket, the request and the
 * delivered tokens. An honest head's values are unchanged.
 */
final class HeadEvents {
    private HeadEvents() {}

    /** Returns a non-final event as the client may receive it. */
    static GenerationEvent sanitize(GenerationEvent event, GenerateRequest request, Ticket ticket) {
        if (event.hasStarted()) {
            return GenerationEvent.newBuilder()
                    .setStarted(started(event.getStarted(), request, ticket))
                    .build();
        }
        return event.hasPrefilled()
                ? GenerationEvent.newBuilder()
                        .setPrefilled(prefilled(event.getPrefilled(), request, ticket))
                        .build()
                : event;
    }

    private static Started.Builder started(
            Started reported, GenerateRequest request, Ticket ticket) {
        Started.Builder started =
                Started.newBuilder()
                        .setRequestId(request.getRequestId())
                        .setModelId(ticket.modelId())
                        .addAllRoute(ticket.stages().stream().map(Wire::toWire).toList())
                        .setPromptTokens(
                                Math.clamp(
                                        reported.getPromptTokens(),
                                        0,
                                        maxPromptTokens(request, ticket)))
                        .setHistoryRewritten(reported.getHistoryRewritten())
                        .setReasoningBudgetApplied(reported.getReasoningBudgetApplied());

        if (request.getChat().getToolsCount() > 0) {
            started.setCallSyntaxValue(reported.getCallSyntaxValue())
                    .setCallsUnconstrained(reported.getCallsUnconstrained());
        }
        return reported.hasThoughts() ? started.setThoughts(reported.getThoughts()) : started;
    }

    private static Prefilled.Builder prefilled(
            Prefilled reported, GenerateRequest request, Ticket ticket) {
        int maxPositions = Math.max(ticket.maxPositions(), maxPromptTokens(request, ticket));
        Prefilled.Builder prefilled =
                Prefilled.newBuilder()
                        .setPositions(Math.clamp(reported.getPositions(), 0, maxPositions));
        if (reported.hasHeartbeat()) {
            Heartbeat beat = reported.getHeartbeat();
            prefilled
                    .getHeartbeatBuilder()
                    .setPosition(Math.clamp(beat.getPosition(), 0, maxPositions))
                    .setTarget(Math.clamp(beat.getTarget(), 0, maxPositions));
        }
        return prefilled;
    }

    /**
     * Returns the final event, whose completion covers every head that took part.
     *
     * @param startedTokens the prompt's length in the head's start event; 0 if it gave none
     * @param committed the delivered tokens; the one that ends a generation may not be among them
     */
    static Finished finished(
            Finished reported,
            GenerateRequest request,
            Ticket ticket,
            int startedTokens,
            int committed) {
        int claimed = startedTokens > 0 ? startedTokens : reported.getPromptTokens();
        int prompt = Math.clamp(claimed, 0, maxPromptTokens(request, ticket));
        int maxCompletion =
                Math.max(committed, Math.min(committed + 1, maxCompletionTokens(request)));
        int drafts = Math.clamp(reported.getDrafts(), 0, Limits.MAX_POSITIONS);
        int completion = Math.clamp(reported.getCompletionTokens(), committed, maxCompletion);
        Finished.Builder finished = Finished.newBuilder();
        if (reported.hasReasoningTokens()) {
            finished.setReasoningTokens(Math.clamp(reported.getReasoningTokens(), 0, completion));
        }
        return finished.setReasonValue(reported.getReasonValue())
                .setPromptTokens(prompt)
                .setCompletionTokens(completion)
                .setReusedTokens(Math.clamp(reported.getReusedTokens(), 0, prompt))
                .setDrafts(drafts)
                .setDraftsRight(
                        Math.clamp(
                                reported.getDraftsRight(),
                                0,
                                Math.min(drafts, ticket.maxPositions())))
                .setFirstTokenMicros(Math.max(0, reported.getFirstTokenMicros()))
                .setDecodeMicros(Math.max(0, reported.getDecodeMicros()))
                .setStop(
                        request.getStopList().contains(reported.getStop())
                                ? reported.getStop()
                                : "")
                .build();
    }

    static int maxCompletionTokens(GenerateRequest request) {
        return request.getMaxTokens() > 0 ? request.getMaxTokens() : Limits.MAX_POSITIONS;
    }

    /** An encoder's texts share no session, so together they may exceed the ticket. */
    private static int maxPromptTokens(GenerateRequest request, Ticket ticket) {
        return request.hasBatch()
                ? RequestRules.maxReportedPromptTokens(request)
                : Math.min(RequestRules.maxReportedPromptTokens(request), ticket.maxPositions());
    }

    /**
     * True if a coordinator signed the route that a head has switched to. Expiry is for the workers
     * to enforce.
     */
    static boolean isSigned(
            Rerouted rerouted, Ticket previous, Function<String, @Nullable PublicKey> keys) {
        Ticket signed =
                switch (Tickets.open(rerouted.getTicket(), keys, 0)) {
                    case Tickets.Valid(var sealed) -> sealed.ticket();
                    case Tickets.Expired(var sealed, var _) -> sealed.ticket();
                    case Tickets.Refused(var _) -> null;
                };
        return signed != null
                && signed.session().equals(previous.session())
                && signed.modelId().equals(previous.modelId())
                && signed.servedBy().equals(previous.servedBy())
                && signed.epoch() == rerouted.getEpoch()
                && signed.stages().stream()
                        .map(Wire::toWire)
                        .toList()
                        .equals(rerouted.getRouteList());
    }
}
