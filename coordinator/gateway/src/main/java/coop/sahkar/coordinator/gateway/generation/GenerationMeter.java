package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.usage.UsageMeter;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import org.jspecify.annotations.Nullable;

/** Meters the tokens that one generation delivers. Confined to one thread. */
final class GenerationMeter {

    private final UsageMeter meter;
    private final CachedShare cached = new CachedShare();
    private int alreadyBilledTokens;

    /**
     * For a resumed generation, the prompt and the tokens already delivered are billed by the
     * previous coordinator.
     */
    GenerationMeter(UsageService usage, String account, GenerateRequest request) {

        this.alreadyBilledTokens = request.getResume().getHeardTokens();
        boolean resumed = alreadyBilledTokens + request.getResume().getCommittedCount() > 0;
        int promptTokens = resumed ? 0 : RequestRules.estimatePromptTokens(request);
        this.meter =
                new UsageMeter(
                        usage.payer(account), promptTokens, usage.cachedPromptPercent(), usage);
    }

    /** Attributes the following tokens to a route that this coordinator selected. */
    void onRoute(Ticket ticket) {
        meter.setRoute(ticket);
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
            meter.setRoute(current);
        }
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
