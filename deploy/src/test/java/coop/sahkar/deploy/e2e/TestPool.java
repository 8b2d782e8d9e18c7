package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.demo.Distribution;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Assertions;

/**
 * A pool of real processes from the built distribution, on free ports of this machine. Whatever a
 * test did to them, closing the pool, or the end of this JVM, ends them all.
 */
final class TestPool extends Pool {
    /** A worker lends room for any part of the bundled model, and for copies of other parts. */
    private static final String ROOMY = "2G";

    /**
     * It has room for one part of two or three with 2,048 positions, and for no other beside it.
     */
    static final String ONE_PART = "38M";

    private final Distribution sahkar;
    private final int raftPort;
    private final Map<String, Node> nodes = new ConcurrentHashMap<>();
    private final Thread lastResort = new Thread(this::killAll, "kill-test-pool");
    private final Map<String, String> environment = new ConcurrentHashMap<>();
    private String memory = ROOMY;

    private TestPool(Path scratch, String host, Distribution sahkar) throws IOException {
        super(scratch, host, FreePort.pick(host));
        this.sahkar = sahkar;
        this.raftPort = FreePort.pick(LOOPBACK);
        Runtime.getRuntime().addShutdownHook(lastResort);
    }

    /** A pool with a coordinator and nobody else yet. */
    static TestPool start(Path scratch) throws IOException {
        return start(scratch, LOOPBACK);
    }

    /** The same on another address of this machine. */
    static TestPool start(Path scratch, String host) throws IOException {
        return start(scratch, host, new Distribution(scratch), "--expose-without-encryption");
    }

    /** A pool with the product's own timeouts, for tests of failure detection. */
    static TestPool withDefaultTimeouts(Path scratch, String host) throws IOException {
        Distribution sahkar = new Distribution(scratch).withDefaultTimeouts();
        return start(scratch, host, sahkar, "--expose-without-encryption");
    }

    /** A pool whose coordinator says everything. */
    static TestPool talkative(Path scratch) throws IOException {
        return start(scratch, LOOPBACK, new Distribution(scratch), "-vv");
    }

    private static TestPool start(Path scratch, String host, Distribution sahkar, String how)
            throws IOException {
        TestPool pool = new TestPool(scratch, host, sahkar);
        try {
            pool.startCoordinator(how);
            pool.awaitFeatures();
            return pool;
        } catch (RuntimeException | Error e) {
            pool.close();
            throw e;
        }
    }

    /** A pool whose {@code workers} serve a model in at least {@code stages} parts. */
    static TestPool serving(Path scratch, Path model, int workers, int stages) throws Exception {
        return serving(start(scratch), model, workers, stages);
    }

    /** Serves the bundled model on workers with room for one part each, so none is a spare. */
    static TestPool tight(TestPool pool, int workers) throws Exception {
        return serving(pool.withTightWorkers(), Distribution.bundledModel(), workers, workers);
    }

    /** The same pool, whose workers from now on have room for a part each. */
    TestPool withTightWorkers() {
        memory = ONE_PART;
        return this;
    }

    /** The same pool, whose nodes from now on lend so much, and see this in their environment. */
    TestPool withWorkers(String lent, Map<String, String> more) {
        memory = lent;
        environment.putAll(more);
        return this;
    }

    /** The same for what is measured: its JVMs are as a donor's. */
    static TestPool lasting(Path scratch, Path model, int workers, int stages) throws Exception {
        Distribution sahkar = Distribution.lasting(scratch);
        TestPool pool = start(scratch, LOOPBACK, sahkar, "--expose-without-encryption");
        return serving(pool, model, workers, stages);
    }

    /** Starts workers in {@code pool} and publishes a model; closes the pool if that fails. */
    static TestPool serving(TestPool pool, Path model, int workers, int stages) throws Exception {
        try {
            for (int i = 1; i <= workers; i++) {
                pool.startWorker("worker-" + i);
            }
            pool.awaitPresent(workers);
            pool.publish(model, stages);
            return pool;
        } catch (Exception | Error e) {
            System.err.println(pool.logs());
            pool.close();
            throw e;
        }
    }

    /** Starts the coordinator, for the first time or again, and waits until it answers. */
    Node startCoordinator(String... more) throws IOException {
        Node node = launchCoordinator(more);
        channel().resetConnectBackoff();
        await("the coordinator").ignoreExceptions().until(() -> status() != null);
        return node;
    }

    /** Starts the coordinator and does not wait. */
    Node launchCoordinator(String... more) throws IOException {
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "coordinator",
                                "--listen",
                                address(),
                                "--raft-listen",
                                "127.0.0.1:" + raftPort,
                                "--data",
                                scratch().resolve(COORDINATOR).toString()));
        arguments.addAll(List.of(more));
        return start(COORDINATOR, arguments);
    }

    /** Starts a worker, for the first time or again, and does not wait. */
    Node startWorker(String id, String... more) throws IOException {
        return start(id, workerArguments(id, more));
    }

    /** Has a worker told to leave, as from another terminal; a command of its own. */
    Node drain(String id) throws IOException {
        List<String> arguments = List.of("drain", "--data", scratch().resolve(id).toString());
        return Node.start(sahkar.command(arguments), "drain-" + id, scratch());
    }

    /** Has another process run a command that speaks with this pool; waits for nothing. */
    Node running(String... words) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(words));
        arguments.addAll(List.of("--coordinator", address()));
        ProcessBuilder command = sahkar.command(arguments);
        command.environment().putAll(environment);
        return Node.start(command, words[0], scratch());
    }

    private List<String> workerArguments(String id, String... more) {
        List<String> arguments =
                new ArrayList<>(
                        List.of("worker", "--exit-with-parent", "--id", id, "--threads", "1"));
        arguments.addAll(
                List.of("--coordinator", address(), "--speed", Long.toString(WORKER_SPEED)));
        arguments.addAll(List.of("--data", scratch().resolve(id).toString()));
        arguments.addAll(List.of("--memory", memory));
        arguments.addAll(List.of(more));
        return arguments;
    }

    /**
     * Starts a worker in a network of its own.
     *
     * @param inside makes of a command the one that runs it there
     */
    Node startWorkerIn(UnaryOperator<List<String>> inside, String id, String... more)
            throws IOException {
        ProcessBuilder command = sahkar.command(workerArguments(id, more));
        command.command(inside.apply(command.command()));
        return started(Node.start(command, id, scratch()));
    }

    private Node start(String id, List<String> arguments) throws IOException {
        ProcessBuilder command = sahkar.command(arguments);
        command.environment().putAll(environment);
        return started(Node.start(command, id, scratch()));
    }

    private Node started(Node node) {
        String id = node.id();
        nodes.put(id, node);
        return node;
    }

    Node node(String id) {
        return Objects.requireNonNull(nodes.get(id), id);
    }

    Node coordinator() {
        return node(COORDINATOR);
    }

    @Override
    void checkNodes() {
        for (Node node : nodes.values()) {
            if (!node.alive()) {
                Assertions.fail(node.id() + " exited unexpectedly:\n" + node.output());
            }
        }
    }

    @Override
    String logs() {
        StringBuilder all = new StringBuilder();
        nodes.values()
                .forEach(node ->
                        all.append("--- ").append(node.id()).append('\n').append(node.output()));
        return all.toString();
    }

    private void killAll() {
        nodes.values()
                .forEach(node ->
                        ProcessHandle.of(node.pid()).ifPresent(ProcessHandle::destroyForcibly));
    }

    @Override
    public void close() {
        super.close();
        killAll();
        nodes.values().forEach(Node::close);
        Runtime.getRuntime().removeShutdownHook(lastResort);
    }
}
