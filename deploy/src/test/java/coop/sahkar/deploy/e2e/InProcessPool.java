package coop.sahkar.deploy.e2e;

import static coop.sahkar.deploy.e2e.EmbeddedCoordinator.options;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.copies.ModelCopies;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.ring.RingOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Coordinators, gateways and workers in the test's JVM, with real sockets and real llama.cpp. All
 * nodes listen on port 0 and share one {@link ManualTime} with stretched failure detectors. The
 * clock follows real time until a test pauses it.
 */
final class InProcessPool extends Pool {
    private static final long WORKER_MEMORY_BYTES = 2L << 30;
    private static final Duration USAGE_POSTED_WITHIN = Duration.ofSeconds(15);

    private final ManualTime time;
    private final List<EmbeddedCoordinator> members = new ArrayList<>();
    private final List<WorkerNode> workers = new ArrayList<>();

    private long workerMemoryBytes = WORKER_MEMORY_BYTES;
    private UnaryOperator<WorkerOptions.Builder> workerOptions = UnaryOperator.identity();

    private InProcessPool(Path scratch, EmbeddedCoordinator first, ManualTime time) {
        super(scratch, LOOPBACK, first.gateway().port());
        this.time = time;
        members.add(first);
    }

    /** Starts a pool with one coordinator and no workers, whose clock begins at {@code now}. */
    static InProcessPool start(Path scratch, Instant now) {
        return start(scratch, now, 0);
    }

    /** Starts a pool on a given port, as {@link #restartCoordinator} needs. */
    static InProcessPool start(Path scratch, Instant now, int port) {
        ManualTime time = new ManualTime(now, TestDefaults.TIMEOUT_FACTOR).resume();
        InProcessPool pool =
                new InProcessPool(
                        scratch,
                        EmbeddedCoordinator.start(
                                options(scratch, COORDINATOR), LOOPBACK, port, time),
                        time);
        pool.awaitFeatures();
        return pool;
    }

    /** Sets the memory that workers lend from now on. */
    void lend(long bytes) {
        workerMemoryBytes = bytes;
    }

    /** Changes the options of the workers that start from now on. */
    void configureWorkers(UnaryOperator<WorkerOptions.Builder> change) {
        workerOptions = change;
    }

    /** Makes the first coordinator keep copies of published files, until the result is closed. */
    ModelCopies keepCopies() {
        return keepCopies(List::of);
    }

    /** Like the other {@code keepCopies}, with the files of a {@code --publish-from} folder. */
    ModelCopies keepCopies(Supplier<List<String>> localFiles) {
        return new ModelCopies(
                members.getFirst().coordinator(),
                scratch().resolve(StoredCopy.PARENT),
                Long.MAX_VALUE,
                localFiles,
                address());
    }

    /** The workers, in the order in which they started. */
    List<WorkerNode> workers() {
        return workers;
    }

    /** Restarts the only coordinator on its port. */
    void restartCoordinator() {
        EmbeddedCoordinator old = members.getFirst();
        int port = old.gateway().port();
        old.close();
        members.set(
                0,
                EmbeddedCoordinator.start(options(scratch(), COORDINATOR), LOOPBACK, port, time));
    }

    /** Adds a coordinator, and waits until all coordinators know each other's gateways. */
    void addCoordinator(String id) {
        members.add(
                EmbeddedCoordinator.start(
                        options(scratch(), id).withJoinAddress(address()), LOOPBACK, 0, time));
        for (EmbeddedCoordinator member : members) {
            await("all gateways to be known")
                    .until(() -> member.coordinator().coordinators().containsAll(gateways()));
        }
    }

    /** Serves the bundled model on one worker per stage, with the codecs of remote links. */
    void serve(int stages) throws Exception {
        serve(stages, RingOptions.FAST_LINK_CODECS);
    }

    /** Like {@link #serve(int)}, with the given codecs for hidden states. */
    void serve(int stages, List<HiddenCodec> codecs) throws Exception {
        startWorkers(stages, codecs);
        publish(Distribution.bundledModel(), stages);
        // Until its first load is recorded, a model has no outage and no notice of withdrawal.
        for (EmbeddedCoordinator member : members) {
            await("the model to be ready at " + member.coordinator().id())
                    .until(() ->
                            member.coordinator().models().stream()
                                    .anyMatch(model -> model.getReady() && !model.getFirstLoad()));
        }
        if (stages > 1) {
            awaitSpares(); // so that no test runs while the placement still changes
        }
    }

    /** Starts the pool's workers, and waits until they are present. */
    void startWorkers(int count, List<HiddenCodec> codecs) throws WorkerException {
        for (int i = 1; i <= count; i++) {
            workers.add(startWorker("worker-" + i, codecs, WorkerListener.NONE));
        }
        awaitPresent(count);
    }

    /** Starts one more worker, and does not wait. */
    void startWorker(String id, WorkerListener listener) throws WorkerException {
        workers.add(startWorker(id, RingOptions.FAST_LINK_CODECS, listener));
    }

    private WorkerNode startWorker(String id, List<HiddenCodec> codecs, WorkerListener listener)
            throws WorkerException {
        Path data = scratch().resolve(id).resolve("worker");
        WorkerOptions options =
                workerOptions
                        .apply(WorkerOptions.builder(data, gateways(), Machine.read()))
                        .name(id)
                        .address(LOOPBACK, 0, LOOPBACK)
                        .home(Distribution.folder())
                        .codecs(codecs)
                        .threads(1)
                        .memoryBytes(workerMemoryBytes)
                        .decodeBytesPerSecond(WORKER_SPEED)
                        .build();
        return WorkerNode.start(options, listener, time);
    }

    /** The clock of all nodes. */
    ManualTime time() {
        return time;
    }

    /**
     * Moves a paused clock a long way, in jumps that are shorter than a lease. Between them the
     * workers report, so that none counts as lost.
     */
    void skip(Duration duration) {
        Coordinator first = members.getFirst().coordinator();
        long stepMillis = time.stretch(first.pool().state().policy().leaseMillis()) / 2;
        for (long left = duration.toMillis(); left > 0; left -= stepMillis) {
            time.jump(Duration.ofMillis(Math.min(left, stepMillis)));
            await("the workers to report")
                    .pollInterval(Duration.ofMillis(2))
                    .until(() ->
                            first.status().getWorkersList().stream()
                                    .allMatch(worker -> worker.getSilentMillis() < stepMillis));
        }
    }

    /** The gateways as {@code host:port}, in the order in which their coordinators started. */
    List<String> gateways() {
        return members.stream().map(EmbeddedCoordinator::address).toList();
    }

    @Override
    List<Coordinator> coordinators() {
        return members.stream().map(EmbeddedCoordinator::coordinator).toList();
    }

    @Override
    public void close() {
        time.resume();
        super.close();
        workers.forEach(WorkerNode::abortDrain);
        workers.forEach(WorkerNode::close);
        members.forEach(member -> member.gateway().close());
        time.advance(USAGE_POSTED_WITHIN); // while the coordinators still have a quorum
        members.reversed().forEach(member -> member.coordinator().close());
        time.close();
    }
}
