package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.deploy.network.NamespaceNetwork;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One machine of a pool: it has a network, a disk and a clock of its own, and runs a coordinator
 * and a worker as services, which start again as {@code sahkar service install} has systemd start
 * them.
 */
final class PoolMachine implements AutoCloseable {
    static final int GATEWAY_PORT = 7311;

    private static final long RESTART_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** Done, asked to end, a wrong option, removed: systemd leaves those be. */
    private static final Set<Integer> STAYS_ENDED = Set.of(0, 143, 2, 8);

    final String id;
    private final NamespaceNetwork internet;
    private final Distribution sahkar;
    private final Path scratch;
    private final SmallDisk disk;
    private final Path data;
    private final WrongClock clock;
    private final Service coordinator = new Service("coordinator");
    private final Service worker = new Service("worker");

    /** A process that is to run, and how it is started again. */
    private final class Service {
        private final String command;
        private @Nullable Node node;
        private long endedNanos;

        Service(String command) {
            this.command = command;
        }

        /** Starts it with options that it did not know, or with none: it has kept what it needs. */
        void start(String... more) throws IOException {
            List<String> arguments = new ArrayList<>(List.of(command));
            arguments.addAll(List.of(more));
            arguments.addAll(List.of("--data", data.toString(), "--expose-without-encryption"));
            if (command.equals("worker")) {
                arguments.addAll(List.of("--memory", "1G", "--threads", "1"));
            }
            node = Node.start(inside(arguments), id + "-" + command, scratch);
            endedNanos = 0;
        }

        void look(long nowNanos) throws IOException {
            if (node == null || node.alive() || STAYS_ENDED.contains(node.exitCode())) {
                return;
            }
            if (endedNanos == 0) {
                endedNanos = nowNanos;
            } else if (nowNanos - endedNanos > RESTART_NANOS) {
                start();
            }
        }

        void kill() throws InterruptedException {
            if (node != null) {
                node.kill();
                node = null;
            }
        }
    }

    PoolMachine(String id, NamespaceNetwork internet, Path scratch, int diskKilobytes)
            throws Exception {
        this.id = id;
        this.internet = internet;
        this.scratch = scratch;
        this.sahkar = new Distribution(scratch).withDefaultTimeouts();
        internet.addHost(id);
        this.data = scratch.resolve(id);
        this.disk = SmallDisk.mount(data, diskKilobytes);
        this.clock = WrongClock.of(scratch.resolve(id + ".clock"));
    }

    private ProcessBuilder inside(List<String> arguments) throws IOException {
        ProcessBuilder builder = sahkar.command(arguments);
        builder.command(internet.inNamespace(id, builder.command()));
        clock.shownTo(builder);
        return builder;
    }

    /**
     * Starts both for the first time.
     *
     * @param gateways of the coordinators that are there; none for the first
     */
    synchronized void begin(List<String> gateways) throws IOException {
        String address = internet.address(id);
        List<String> first = new ArrayList<>();
        if (!gateways.isEmpty()) {
            first.addAll(List.of("join", gateways.getFirst()));
        }
        first.addAll(List.of("--id", id, "--listen", gateway()));
        first.addAll(List.of("--raft-listen", address + ":7312"));
        coordinator.start(first.toArray(String[]::new));
        List<String> known = new ArrayList<>(gateways);
        known.add(gateway());
        worker.start(
                "--id",
                id,
                "--listen",
                address + ":7400",
                "--coordinator",
                String.join(",", known));
    }

    String gateway() {
        return internet.address(id) + ":" + GATEWAY_PORT;
    }

    /** Starts again what has ended by itself, as systemd does. */
    synchronized void look() throws IOException {
        coordinator.look(System.nanoTime());
        worker.look(System.nanoTime());
    }

    /** The power goes. */
    synchronized void cut() throws InterruptedException {
        coordinator.kill();
        worker.kill();
    }

    /** The power comes back. */
    synchronized void boot() throws IOException {
        coordinator.start();
        worker.start();
    }

    synchronized void killCoordinator() throws InterruptedException {
        coordinator.kill();
    }

    synchronized void startCoordinator() throws IOException {
        coordinator.start();
    }

    /** Has the worker leave in order. */
    void drain() throws IOException {
        Node.start(inside(List.of("drain", "--data", data.toString())), id + "-drain", scratch);
    }

    synchronized void startWorker() throws IOException, InterruptedException {
        worker.kill();
        worker.start();
    }

    /** The machine gets another address, and its operator tells the worker. */
    synchronized void move() throws IOException, InterruptedException {
        String address = internet.changeAddress(id);
        worker.kill();
        worker.start("--listen", address + ":7400");
    }

    void moveBack() throws IOException {
        internet.restoreAddress(id);
    }

    void fillDisk() throws IOException {
        disk.fill();
    }

    void emptyDisk() throws IOException {
        disk.empty();
    }

    /** The clock that its processes go by. */
    WrongClock clock() {
        return clock;
    }

    @Override
    public void close() {
        try {
            cut();
            disk.close();
        } catch (IOException e) {
            System.err.println("could not unmount a test disk: " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
