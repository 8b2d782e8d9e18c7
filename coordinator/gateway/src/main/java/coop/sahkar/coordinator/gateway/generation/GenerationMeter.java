package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.usage.UsageMeter;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import org.jspecify.annotations.Nullable;

/**
 * Meters the tokens that one generation delivers. A head may report a new route; its stages earn
 * credit only if a coordinator signed it. Confined to one thread.
 */
final class GenerationMeter {
    private final UsageService usage;
    private final UsageMeter meter;
    private final CachedShare cached = new CachedShare();
    private int alreadyBilledTokens;
    private @Nullable Ticket route;

    /**
     * For a resumed generation, the prompt and the tokens already delivered are billed by the
     * previous coordinator.
     */
    GenerationMeter(UsageService usage, String account, GenerateRequest request) {
        this.usage = usage;
        this.alreadyBilledTokens = request.getResume().getHeardTokens();
        boolean resumed = alreadyBilledTokens + request.getResume().getCommittedCount() > 0;
        int promptTokens = resumed ? 0 : RequestRules.estimatePromptTokens(request);
        this.meter =
                new UsageMeter(
                        usage.payer(account), promptTokens, usage.cachedPromptPercent(), usage);
    }

    /** Attributes the following tokens to a route that this coordinator selected. */
    void onRoute(Ticket ticket) {
        route = ticket;
        meter.setRoute(ticket, true);
    }

    /** Meters an event that has been validated against the head's earlier events. */
    void onEvent(GenerationEvent event, @Nullable Ticket current, long nowMillis) {
        cached.onEvent(event);
        if (event.hasDelta()) {
            int tokens = event.getDelta().getTokensCount();
            int replayed = Math.min(tokens, alreadyBilledTokens);
            alreadyBilledTokens -= replayed;
            meter.onTokens(tokens - replayed, nowMillis);
        } else if (event.hasRerouted() && current != null) {
            boolean verified = isSigned(event, current);
            route = current;
            meter.setRoute(current, verified);
        }
    }

    private boolean isSigned(GenerationEvent event, Ticket claimed) {
        Ticket previous = route;
        // Expiry is for the workers to enforce; the work was done either way.
        Tickets.Opened opened = Tickets.open(event.getRerouted().getTicket(), usage::ticketKey, 0);
        Ticket signed =
                switch (opened) {
                    case Tickets.Valid(var sealed) -> sealed.ticket();
                    case Tickets.Expired(var sealed, var _) -> sealed.ticket();
                    case Tickets.Refused(var _) -> null;
                };
        return signed != null
                && previous != null
                && signed.session().equals(previous.session())
                && signed.epoch() == claimed.epoch()
                && signed.modelId().equals(previous.modelId())
                && signed.stages().equals(claimed.stages());
    }

    void onFinished(long nowMillis) {
        meter.onPromptProcessed(nowMillis);
    }

    /** Settles the usage so far when that is due. */
    void tick(long nowMillis) {
        meter.flushIfDue(nowMillis);
    }

    /**
     * Settles the remaining usage at the end of the generation.
     *
     * @param expectedCachedShare see {@link CachedShare#orExpected}
     */
    void settle(double expectedCachedShare) {
        meter.finish(cached.orExpected(expectedCachedShare));
    }
}
