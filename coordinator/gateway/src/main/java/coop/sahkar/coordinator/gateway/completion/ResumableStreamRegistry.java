package coop.sahkar.coordinator.gateway.completion;

import com.google.common.util.concurrent.MoreExecutors;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.stream.SubscriptionOption;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Shares;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.proto.Problem;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Holds the streams that clients asked to be able to resume after a lost connection. Their number
 * and lifetime are limited. Thread-safe.
 */
public final class ResumableStreamRegistry {
    /** The request header that asks for a resumable stream. */
    public static final String REQUEST_HEADER = "x-sahkar-resumable";

    /** The request header that names the last event received. */
    public static final String LAST_EVENT_ID_HEADER = "last-event-id";

    private static final int ID_BYTES = 16;

    /**
     * An id has a stream id, an event number and, for other coordinators, a resume token and a
     * position.
     */
    private static final int ID_PARTS = 4;

    private final SecureRandom random = new SecureRandom();
    private final ScheduledExecutorService timer;
    private final String idPrefix;
    private final Shares places = new Shares(GatewayLimits.MAX_RESUMABLE_STREAMS);
    private final Map<String, Entry> streams = new ConcurrentHashMap<>();

    private record Entry(ResumableStream stream, Shares.Lease place) {}

    public ResumableStreamRegistry(ScheduledExecutorService timer, String idPrefix) {
        this.idPrefix = idPrefix;
        this.timer = timer;
    }

    /**
     * Starts a stream, registers it and attaches the first client. A refusal is forgotten at once.
     *
     * @return the response, or an error response if the caller's share of the streams is open
     */
    public HttpResponse register(Caller caller, Supplier<HttpResponse> start) {
        Shares.Lease place = places.tryAcquire(caller).orElse(null);
        if (place == null) {
            return OpenAiErrors.response(
                    Problem.of(
                            Problem.Kind.OVERLOADED,
                            "Your share of this coordinator's resumable streams is in use; try again soon, or without %s."
                                    .formatted(REQUEST_HEADER)));
        }
        byte[] bytes = new byte[ID_BYTES];
        random.nextBytes(bytes);
        String id = idPrefix + HexFormat.of().formatHex(bytes);
        ResumableStream resumable =
                new ResumableStream(
                        id,
                        () ->
                                schedule(
                                        GatewayLimits.RECONNECT_TIMEOUT_MILLIS,
                                        () -> cancelIfAbandoned(id)),
                        () -> schedule(GatewayLimits.FINISHED_STREAM_TTL_MILLIS, () -> remove(id)));
        streams.put(id, new Entry(resumable, place));
        HttpResponse response = resumable.attach(0);
        HttpResponse.of(start, MoreExecutors.directExecutor())
                .peekHeaders(headers -> {
                    if (!headers.status().isSuccess()) {
                        remove(id);
                    }
                })
                .subscribe(resumable, SubscriptionOption.NOTIFY_CANCELLATION);
        return response == null ? notFound() : response;
    }

    /**
     * Resumes a stream after the given event.
     *
     * @return null if this coordinator does not hold the stream
     */
    public @Nullable HttpResponse resume(String lastEventId) {
        String[] parts = lastEventId.split("\\.", ID_PARTS);
        ResumableStream resumable = parts.length < 2 ? null : find(parts[0]);
        return resumable == null ? null : resumable.attach(parseNumber(parts[1]));
    }

    /**
     * Decodes the resume state that any coordinator can read from an event id.
     *
     * @return null if the id has none, or belongs to another caller or request
     */
    public static ResumeTokens.@Nullable ResumeState decodeResumeState(
            String lastEventId, ResumeTokens resumeTokens, ResumeTokens.RawRequest request) {
        String[] parts = lastEventId.split("\\.", ID_PARTS);
        return parts.length < ID_PARTS ? null : resumeTokens.decode(request, parts[2], parts[3]);
    }

    private static long parseNumber(String text) {
        try {
            return Long.parseLong(text);
        } catch (NumberFormatException _) {
            return -1;
        }
    }

    public static HttpResponse notFound() {
        return OpenAiErrors.httpError(
                HttpStatus.NOT_FOUND.code(),
                ("No stream can be resumed from this Last-Event-ID: it has expired, or started without"
                                + " %s: true, or belongs to another request or key, or it has several"
                                + " choices or logprobs and its coordinator was lost.")
                        .formatted(REQUEST_HEADER),
                "stream_not_found");
    }

    private @Nullable ResumableStream find(String id) {
        Entry entry = streams.get(id);
        return entry == null ? null : entry.stream();
    }

    private void cancelIfAbandoned(String id) {
        ResumableStream resumable = find(id);
        if (resumable != null && resumable.isAbandoned()) {
            remove(id);
            resumable.cancel();
        }
    }

    private void remove(String id) {
        Entry entry = streams.remove(id);
        if (entry != null) {
            entry.place().close();
        }
    }

    private void schedule(long millis, Runnable task) {
        try {
            var _ = timer.schedule(task, millis, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closing) {
            task.run();
        }
    }
}
