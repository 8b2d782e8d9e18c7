package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fetches the status of several coordinators in parallel. */
public final class CoordinatorStatuses {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorStatuses.class);

    private static final int TIMEOUT_SECONDS = 10;

    private CoordinatorStatuses() {}

    /**
     * Fetches the statuses.
     *
     * @param addresses each as {@code host:port}
     * @return the status by address; empty for coordinators that do not respond in time
     */
    public static Map<String, Optional<PoolStatus>> fetch(
            Collection<String> addresses, Transport transport) throws InterruptedException {
        List<String> targets = List.copyOf(addresses);
        Map<String, Optional<PoolStatus>> statuses = new TreeMap<>();
        try (ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Callable<PoolStatus>> calls =
                    targets.stream().map(address -> statusCall(address, transport)).toList();
            List<Future<PoolStatus>> futures =
                    executor.invokeAll(calls, TIMEOUT_SECONDS, TimeUnit.SECONDS);
            for (int i = 0; i < futures.size(); i++) {
                statuses.put(targets.get(i), resultOf(futures.get(i)));
            }
        }
        return statuses;
    }

    private static Callable<PoolStatus> statusCall(String address, Transport transport) {
        return () -> PoolCalls.status(List.of(CoordinatorAddress.parse(address)), transport);
    }

    private static Optional<PoolStatus> resultOf(Future<PoolStatus> future)
            throws InterruptedException {
        try {
            return Optional.of(future.get());
        } catch (ExecutionException | CancellationException e) {
            LOG.debug("a coordinator did not return its status", e);
            return Optional.empty();
        }
    }
}
