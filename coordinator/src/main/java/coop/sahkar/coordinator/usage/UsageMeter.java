package coop.sahkar.coordinator.usage;

import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.Ticket;
import org.jspecify.annotations.Nullable;

/**
 * Meters one generation: the prompt once, and each completion token for the route that produced it.
 * When the first output arrives, the prompt counts as if all of it was cached; the rest follows at
 * the end, when the cached share is known. Recomputation during a repair is neither charged nor
 * credited. Flushes to the sink every second, at each route change and at the end. Has no clock;
 * confined to one thread.
 */
public final class UsageMeter {
    /** The longest time that counts are buffered here. */
    public static final int MAX_BUFFER_MILLIS = 1000;

    private final String account;
    private final long promptTokens;
    private final int cachedPercent;
    private final UsageSink sink;
    private @Nullable Ticket route;

    private boolean promptCounted;

    /** The route that computed the prompt; null before that, and after {@link #finish}. */
    private @Nullable Ticket promptRoute;

    private long pendingPrompt;
    private long pendingCompletion;
    private long pendingSinceMillis;

    /** Creates a meter that counts cached tokens in full. */
    public UsageMeter(String account, long promptTokens, UsageSink sink) {
        this(account, promptTokens, 100, sink);
    }

    /**
     * Creates a meter.
     *
     * @param account the payer's ledger account
     * @param promptTokens the prompt's size as the coordinator counts it
     * @param cachedPercent the price of a cached token, in percent of a computed one's
     */
    public UsageMeter(String account, long promptTokens, int cachedPercent, UsageSink sink) {
        this.cachedPercent = cachedPercent;
        this.account = account;
        this.promptTokens = promptTokens;
        this.sink = sink;
    }

    /** Attributes subsequent tokens to this route, which a coordinator must have signed. */
    public void setRoute(Ticket next) {
        flush();
        route = next;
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
            pendingPrompt = Work.countedTokens(promptTokens, 1, cachedPercent);
            promptRoute = route;
        }
    }

    /** Flushes the counts if they have been buffered long enough. */
    public void flushIfDue(long nowMillis) {
        if (nowMillis - pendingSinceMillis >= MAX_BUFFER_MILLIS) {
            flush();
        }
    }

    /**
     * Counts the rest of the prompt, and reports all counts.
     *
     * @param cachedShare the share of the prompt that came from the prefix cache, from 0 to 1
     */
    public void finish(double cachedShare) {
        Ticket computedBy = promptRoute;
        promptRoute = null;
        if (computedBy != null) {
            if (!computedBy.equals(route)) {
                setRoute(computedBy);
            }
            pendingPrompt +=
                    Work.countedTokens(promptTokens, cachedShare, cachedPercent)
                            - Work.countedTokens(promptTokens, 1, cachedPercent);
        }
        flush();
    }

    /** Reports all buffered counts to the sink. */
    public void flush() {
        Ticket current = route;
        if (current == null || pendingPrompt + pendingCompletion == 0) {
            return;
        }

        sink.record(
                new UsageEvent(
                        account,
                        current.modelId(),
                        current.blockCount(),
                        current.epoch(),
                        current.stages(),
                        pendingPrompt,
                        pendingCompletion));
        pendingPrompt = 0;
        pendingCompletion = 0;
    }
}
