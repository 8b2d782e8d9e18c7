package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.time.Time;
import java.net.InetAddress;
import java.util.concurrent.TimeUnit;

/**
 * Remembers that a request came from the internet, which a pool cannot test from within its own
 * network.
 */
final class InternetContact {
    private static final long VALID_NANOS = TimeUnit.DAYS.toNanos(1);

    private final Time time;
    private volatile long validUntilNanos;

    InternetContact(Time time) {
        this.time = time;
        this.validUntilNanos = time.nanoTime() - 1;
    }

    HttpResponse serve(HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        InetAddress caller = ClientAddresses.of(context);
        if (ClientAddresses.tunnelSource(context).isPresent()
                || (AddressScope.of(caller) == AddressScope.INTERNET
                        && !caller.equals(context.localAddress().getAddress()))) {
            validUntilNanos = time.nanoTime() + VALID_NANOS;
        }
        return delegate.serve(context, request);
    }

    HttpResponse describe() {
        return Json.response(
                200,
                Json.object().put("reached_from_internet", time.nanoTime() - validUntilNanos < 0));
    }
}
