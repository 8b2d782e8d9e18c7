package coop.sahkar.deploy.lab.faults;

import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerMessage;
import io.grpc.stub.StreamObserver;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Writes commands to the Raft log through all coordinators in turn, and records which were
 * acknowledged. Each command registers a dummy worker that lends one byte. Several writers run
 * concurrently, so that one blocked write does not stall the others.
 */
final class LogWriteProbe implements AutoCloseable {
    private static final int WRITERS = 3;
    private static final int PAUSE_MILLIS = 500;
    private static final int RETRY_MILLIS = 100;
    private static final int TIMEOUT_MILLIS = 10_000;
    private static final int SLOW_MILLIS = 3_000;
    private static final String PREFIX = "probe-";

    private final ClusterPool pool;
    private final Consumer<String> step;
    private final List<Thread> writers = new ArrayList<>();
    private final Set<String> acked = new TreeSet<>(); // guarded by this
    private final List<Double> waitMillis = new ArrayList<>(); // guarded by this
    private long lastAckNanos; // guarded by this
    private long longestGapNanos; // guarded by this
    private int failedAttempts; // guarded by this
    private volatile boolean stopped;

    /**
     * Creates the probe.
     *
     * @param step receives messages about slow commands
     */
    LogWriteProbe(ClusterPool pool, Consumer<String> step) {
        this.pool = pool;
        this.step = step;
    }

    void start() {
        synchronized (this) {
            lastAckNanos = System.nanoTime();
        }
        for (int i = 0; i < WRITERS; i++) {
            int writer = i;
            writers.add(Thread.ofVirtual().name("writer-" + i).start(() -> write(writer)));
        }
    }

    private void write(int writer) {
        for (int sequence = writer; !stopped; sequence++) {
            try {
                acknowledged(PREFIX + "%d-%06d".formatted(writer, sequence), sequence);
                TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    /** Sends one command to each coordinator in turn until one acknowledges it. */
    private void acknowledged(String id, int sequence) throws InterruptedException {
        long startNanos = System.nanoTime();
        List<String> attempts = new ArrayList<>();
        for (int i = 0; !stopped; i++) {
            List<String> coordinators = pool.ids();
            String coordinator = coordinators.get((sequence + i) % coordinators.size());
            long attemptNanos = System.nanoTime();
            String error = register(id, coordinator);
            long now = System.nanoTime();
            attempts.add(
                    "%s after %.0f ms: %s"
                            .formatted(coordinator, (now - attemptNanos) / 1e6, error));
            if (error.isEmpty()) {
                recordAck(id, startNanos, now, attempts);
                return;
            }
            synchronized (this) {
                failedAttempts++;
            }
            TimeUnit.MILLISECONDS.sleep(RETRY_MILLIS);
        }
    }

    private synchronized void recordAck(
            String id, long startNanos, long now, List<String> attempts) {
        longestGapNanos = Math.max(longestGapNanos, now - lastAckNanos);
        lastAckNanos = now;
        acked.add(id);
        waitMillis.add((now - startNanos) / 1e6);
        if (now - startNanos > TimeUnit.MILLISECONDS.toNanos(SLOW_MILLIS)) {
            step.accept(
                    "a command was acknowledged after %.0f ms; attempts: %s"
                            .formatted((now - startNanos) / 1e6, attempts));
        }
    }

    /** Returns an empty string if the registration was acknowledged, otherwise the error. */
    private String register(String id, String coordinator) {
        CompletableFuture<String> result = new CompletableFuture<>();
        StreamObserver<WorkerMessage> stream =
                WorkerControlGrpc.newStub(pool.channel(coordinator))
                        .withDeadlineAfter(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                        .attach(new AckObserver(result));
        stream.onNext(
                WorkerMessage.newBuilder()
                        .setHello(
                                Capabilities.announce(WorkerHello.newBuilder(), Set.of())
                                        .setProtocol(ProtocolVersions.ours())
                                        .setWorkerId(id)
                                        .setEndpoint("127.0.0.1:1")
                                        .setSoftware("probe")
                                        .setMemoryBytes(1)
                                        .setDecodeBytesPerSecond(1)
                                        .setThreads(1))
                        .build());
        try {
            return result.get(TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            return "no response";
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return "interrupted";
        } finally {
            stream.onCompleted();
        }
    }

    /** Completes with the outcome of a registration. */
    private record AckObserver(CompletableFuture<String> result)
            implements StreamObserver<CoordinatorMessage> {
        @Override
        public void onNext(CoordinatorMessage message) {
            result.complete(message.hasWelcome() ? "" : message.getRefused().getMessage());
        }

        @Override
        public void onError(Throwable failure) {
            result.complete(String.valueOf(failure.getMessage()));
        }

        @Override
        public void onCompleted() {
            result.complete("ended");
        }
    }

    /** The longest time without any acknowledgement, including the writers' own pauses. */
    synchronized double longestGapMillis() {
        return longestGapNanos / 1e6;
    }

    /** The latency of each acknowledged command, including failed attempts. */
    synchronized List<Double> waitMillis() {
        return List.copyOf(waitMillis);
    }

    /** The number of acknowledged commands. */
    synchronized int acknowledged() {
        return acked.size();
    }

    /**
     * The number of attempts that failed because the coordinator was down or had no leader for too
     * long.
     */
    synchronized int failedAttempts() {
        return failedAttempts;
    }

    /** The acknowledged commands that some coordinator does not have. */
    List<String> lost() {
        Set<String> lost = new TreeSet<>();
        for (String id : pool.ids()) {
            Optional<PoolStatus> status = pool.status(id);
            Set<String> known =
                    status.stream()
                            .flatMap(s -> s.getWorkersList().stream())
                            .map(worker -> worker.getHello().getWorkerId())
                            .collect(Collectors.toCollection(TreeSet::new));
            synchronized (this) {
                acked.stream().filter(workerId -> !known.contains(workerId)).forEach(lost::add);
            }
        }
        return new ArrayList<>(lost);
    }

    /** Stops writing. */
    void stop() {
        close();
    }

    @Override
    public void close() {
        stopped = true;
        try {
            for (Thread writer : writers) {
                writer.join();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
