package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.Shares;
import io.netty.util.AttributeKey;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;

/**
 * Bounds the heap that requests take together. Thread-safe.
 *
 * <p>A request holds its body and its decoded images until its response ends, which can take
 * minutes, so one that finds no capacity in its account's {@linkplain Shares share} is refused. Its
 * first megabytes have a budget of their own, so that photos cannot crowd out text. Parsing a body
 * and decoding an image need more memory, but only briefly, so they wait for it.
 */
public final class RequestMemory {
    private static final AttributeKey<Reservation> RESERVATION =
            AttributeKey.valueOf(RequestMemory.class, "RESERVATION");

    /** A body is held both as bytes and in parsed form. */
    private static final int BODY_COPIES = 2;

    /** Large requests may hold one in this many bytes of the heap. */
    private static final int HEAP_SHARE = 4;

    /** The same for the part of each request up to {@link GatewayLimits#SMALL_REQUEST_BYTES}. */
    private static final int SMALL_HEAP_SHARE = 3;

    private final Shares small;
    private final Shares large;
    private final Semaphore working = new Semaphore(GatewayLimits.MAX_WORKING_BYTES, true);

    /** Creates a budget that suits a heap of this size, and always admits the largest request. */
    public RequestMemory(long heapBytes) {
        int largest =
                BODY_COPIES * GatewayLimits.MAX_REQUEST_BYTES
                        + GatewayLimits.MAX_DECODED_IMAGE_BYTES;
        small =
                new Shares(
                        Math.max(heapBytes / SMALL_HEAP_SHARE, GatewayLimits.SMALL_REQUEST_BYTES));
        large = new Shares(Math.max(heapBytes / HEAP_SHARE, largest));
    }

    /** Gives each request its {@link Reservation}. */
    public HttpResponse serve(HttpService inner, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        Reservation reservation = new Reservation(context);
        context.setAttr(RESERVATION, reservation);
        var _ = context.log().whenComplete().thenRun(reservation::close);
        return inner.serve(context, request);
    }

    public static Reservation of(ServiceRequestContext context) {
        return Objects.requireNonNull(context.attr(RESERVATION));
    }

    /** The memory of one request. */
    public final class Reservation {
        private long usedBytes;
        private final Shares.Lease smallBytes;
        private final Shares.Lease largeBytes;
        private boolean closed;

        private Reservation(ServiceRequestContext context) {
            smallBytes = Callers.lease(small, context);
            largeBytes = Callers.lease(large, context);
        }

        /**
         * Reserves memory as a body arrives, so that a slow client holds only what it has sent.
         * Without capacity, the body fails with an {@link InvalidRequestException}.
         */
        public HttpRequest meter(HttpRequest request) {
            return request.peekData(data -> reserveBody(data.length()));
        }

        void reserveBody(int bytes) {
            reserve(BODY_COPIES * bytes);
        }

        /**
         * Holds memory until the response ends.
         *
         * @throws InvalidRequestException if there is no capacity
         */
        public synchronized void reserve(int bytes) {
            usedBytes += bytes;
            if (!closed) {
                int metered =
                        Math.clamp(usedBytes - GatewayLimits.UNMETERED_REQUEST_BYTES, 0, bytes);
                int beyondSmall =
                        Math.clamp(usedBytes - GatewayLimits.SMALL_REQUEST_BYTES, 0, bytes);
                acquire(smallBytes, metered - beyondSmall);
                acquire(largeBytes, beyondSmall);
            }
        }

        private void acquire(Shares.Lease budget, int bytes) {
            if (bytes > 0 && !budget.tryAdd(bytes)) {
                close(); // at once, so that other bodies in transit can complete
                throw new InvalidRequestException(Problems.tooManyLargeRequests());
            }
        }

        /** Runs a task once its temporary memory is available; a very large one runs alone. */
        public <T> T withWorkingMemory(long bytes, Supplier<T> task) {
            if (bytes <= GatewayLimits.SMALL_WORKING_BYTES) {
                return task.get();
            }
            int permits = (int) Math.min(bytes, GatewayLimits.MAX_WORKING_BYTES);
            working.acquireUninterruptibly(permits);
            try {
                return task.get();
            } finally {
                working.release(permits);
            }
        }

        private synchronized void close() {
            closed = true;
            smallBytes.close();
            largeBytes.close();
        }
    }
}
