package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Counts requests whose answers are not yet written in full, so that closing does not cut off last
 * words. Thread-safe.
 */
final class InFlightRequests {

    private final AtomicLong open = new AtomicLong();
    private final CountDownLatch drained = new CountDownLatch(1);
    private volatile boolean closing;

    /** Serves a request and counts it until its answer is written, or its reader gone. */
    HttpResponse counted(HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        open.incrementAndGet();
        var _ = context.log().whenComplete().thenAccept(_ -> completed());
        return delegate.serve(context, request);
    }

    private void completed() {
        if (open.decrementAndGet() == 0 && closing) {
            drained.countDown();
        }
    }

    /** Waits until all responses are written, for at most {@code millis} of real time. */
    void awaitAnswered(long millis) {
        closing = true;
        if (open.get() == 0) {
            return;
        }
        try {
            var _ = drained.await(millis, TimeUnit.MILLISECONDS);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }
}
