package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts requests whose responses are not fully written, so that shutdown does not truncate them.
 * Thread-safe.
 */
public final class InFlightRequests {

    private final AtomicLong inFlight = new AtomicLong();
    private final CountDownLatch drained = new CountDownLatch(1);
    private volatile boolean closing;

    /** Serves a request and counts it until its response is written or its client disconnects. */
    public HttpResponse serveAndCount(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        inFlight.incrementAndGet();
        var _ = context.log().whenComplete().thenAccept(_ -> onCompleted());
        return delegate.serve(context, request);
    }

    private void onCompleted() {
        if (inFlight.decrementAndGet() == 0 && closing) {
            drained.countDown();
        }
    }

    /** Waits until all responses are written, for at most {@code millis} of real time. */
    public void awaitDrained(long millis) {
        closing = true;
        if (inFlight.get() == 0) {
            return;
        }
        try {
            var _ = drained.await(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }
}
