package coop.sahkar.deploy.e2e;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Ticket;
import coop.sahkar.testing.ManualTime;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * A second gateway of a pool, at which each request waits in the queue until its response has
 * started, and then fails. Its own clock runs fast while a request waits. Send one at a time.
 */
final class LateFailureGateway implements RouteSelector, AutoCloseable {
    static final String MESSAGE = "The last worker has left.";

    private static final Duration STEP = Duration.ofSeconds(5);

    /** The queue's polls after the response is due to start; its keep-alive runs in between. */
    private static final int LATE_POLLS = 10;

    private final ManualTime time = new ManualTime(ManualTime.START, 1);
    private final ScheduledExecutorService driver = Executors.newSingleThreadScheduledExecutor();
    private final Gateway gateway;

    // The fields below are guarded by this.
    private long startsAtMillis = Long.MAX_VALUE;
    private int latePolls;

    LateFailureGateway(GatewayPool real) {
        InvocationHandler overrides =
                (_, method, arguments) ->
                        switch (method.getName()) {
                            case "time" -> time;
                            case "routes" -> this;
                            case "maxWaitMillis" -> Integer.MAX_VALUE;
                            case "services" -> List.of();
                            case "peers", "indexReplicas" -> Optional.empty();
                            default -> method.invoke(real, arguments);
                        };
        Class<?>[] types = {GatewayPool.class};
        gateway =
                Gateway.start(
                        (GatewayPool)
                                Proxy.newProxyInstance(types[0].getClassLoader(), types, overrides),
                        GatewayOptions.defaults().withAddress("127.0.0.1", 0));
        var _ = driver.scheduleWithFixedDelay(this::advance, 0, 10, TimeUnit.MILLISECONDS);
    }

    String url() {
        return "http://127.0.0.1:" + gateway.port();
    }

    private void advance() {
        if (gateway.waiting() > 0) {
            time.advance(STEP);
        }
    }

    @Override
    public synchronized RouteResult select(RouteQuery query) {
        long now = time.monotonicMillis();
        startsAtMillis = Math.min(startsAtMillis, now + GatewayLimits.BUFFERED_HEADERS_MILLIS);
        if (now < startsAtMillis || ++latePolls < LATE_POLLS) {
            return new RouteResult.NoRoute(Problem.of(Problem.Kind.OVERLOADED, "All are busy."));
        }
        startsAtMillis = Long.MAX_VALUE;
        latePolls = 0;
        return new RouteResult.NoRoute(Problem.of(Problem.Kind.INTERNAL, MESSAGE));
    }

    @Override
    public void release(Ticket ticket) {}

    @Override
    public boolean supports(String workerId, Capability capability) {
        return true;
    }

    @Override
    public boolean isGone(String workerId) {
        return false;
    }

    @Override
    public void close() {
        driver.close();
        gateway.close();
        time.close();
    }
}
