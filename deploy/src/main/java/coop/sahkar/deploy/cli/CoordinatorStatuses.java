package coop.sahkar.deploy.cli;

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

/** Asks each coordinator of a pool how it is, all at once. */
final class CoordinatorStatuses {
    private static final Logger LOG = LoggerFactory.getLogger(CoordinatorStatuses.class);

    /** One that takes longer counts as silent. */
    private static final int ANSWER_SECONDS = 10;

    private CoordinatorStatuses() {}

    /**
     * What they answer.
     *
     * @param addresses {@code host:port} each
     * @return by address; empty for those that do not answer
     */
    static Map<String, Optional<PoolStatus>> ask(Collection<String> addresses, Transport transport)
            throws InterruptedException {
        List<String> all = List.copyOf(addresses);
        Map<String, Optional<PoolStatus>> answers = new TreeMap<>();
        try (ExecutorService calls = Executors.newVirtualThreadPerTaskExecutor()) {
            List<Callable<PoolStatus>> questions =
                    all.stream().map(at -> question(at, transport)).toList();
            List<Future<PoolStatus>> asked =
                    calls.invokeAll(questions, ANSWER_SECONDS, TimeUnit.SECONDS);
            for (int i = 0; i < asked.size(); i++) {
                answers.put(all.get(i), answer(asked.get(i)));
            }
        }
        return answers;
    }

    private static Callable<PoolStatus> question(String address, Transport transport) {
        return () -> PoolCalls.status(List.of(CoordinatorAddress.parse(address)), transport);
    }

    private static Optional<PoolStatus> answer(Future<PoolStatus> asked)
            throws InterruptedException {
        try {
            return Optional.of(asked.get());
        } catch (ExecutionException | CancellationException silent) {
            LOG.debug("a coordinator does not say how it is", silent);
            return Optional.empty();
        }
    }
}
