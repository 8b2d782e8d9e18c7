package coop.sahkar.coordinator.usage;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Meters one generation: the prompt once, when the first output arrives, and each completion token
 * for the route that produced it. Recomputation during a repair is neither charged nor credited.
 * Flushes to the sink every second, at each route change and at the end. Has no clock; confined to
 * one thread.
 */
public final class UsageMeter {
    /** The longest time that counts are buffered here. */
    public static final int MAX_BUFFER_MILLIS = 1000;

    private final String account;
    private final long promptTokens;
    private final UsageSink sink;
    private @Nullable Ticket route;
    private boolean routeVerified;
    private boolean promptCounted;
    private long pendingPrompt;
    private long pendingCompletion;
    private long pendingSinceMillis;

    /**
     * Creates a meter.
     *
     * @param account the payer's ledger account
     * @param promptTokens the prompt's size as the coordinator counts it
     */
    public UsageMeter(String account, long promptTokens, UsageSink sink) {
        this.account = account;
        this.promptTokens = promptTokens;
        this.sink = sink;
    }

    /**
     * Attributes subsequent tokens to this route.
     *
     * @param signed whether the ticket has a valid coordinator signature; if not, no worker is
     *     credited
     */
    public void setRoute(Ticket next, boolean signed) {
        flush();
        route = next;
        routeVerified = signed;
    }

    /** Counts newly delivered tokens. */
    public void onTokens(int count, long nowMillis) {
        if (count > 0) {
            onPromptProcessed(nowMillis);
            pendingCompletion += count;
        }
        flushIfDue(nowMillis);
    }

    /**
     * Counts the prompt once. Called when output begins, or when the generation ends without a
     * token.
     */
    public void onPromptProcessed(long nowMillis) {
        if (pendingPrompt + pendingCompletion == 0) {
            pendingSinceMillis = nowMillis;
        }
        if (!promptCounted) {
            promptCounted = true;
            pendingPrompt = promptTokens;
        }
    }

    /** Flushes the counts if they have been buffered long enough. */
    public void flushIfDue(long nowMillis) {
        if (nowMillis - pendingSinceMillis >= MAX_BUFFER_MILLIS) {
            flush();
        }
    }

    /** Reports all buffered counts to the sink. */
    public void flush() {
        Ticket current = route;
        if (current == null || pendingPrompt + pendingCompletion == 0) {
            return;
        }
        List<RouteStage> stages = routeVerified ? current.stages() : List.of();
        sink.record(
                new UsageEvent(
                        account,
                        current.modelId(),
                        current.blockCount(),
                        current.epoch(),
                        stages,
                        pendingPrompt,
                        pendingCompletion));
        pendingPrompt = 0;
        pendingCompletion = 0;
    }
}
