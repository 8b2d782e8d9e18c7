package coop.sahkar.deploy.e2e;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A simulated machine with its own network, disk and clock. It runs a coordinator and a worker, and
 * restarts them as systemd would after {@code sahkar service install}.
 */
final class PoolMachine implements AutoCloseable {
    static final int GATEWAY_PORT = 7311;

    private static final long RESTART_NANOS = TimeUnit.SECONDS.toNanos(10);

    /** systemd does not restart after success, SIGTERM, a usage error or removal from the pool. */
    private static final Set<Integer> NO_RESTART_EXIT_CODES = Set.of(0, 143, 2, 8);

    final String id;
    private final NamespaceNetwork internet;
    private final Distribution sahkar;
    private final Path scratch;
    private final SmallDisk disk;
    private final Path data;
    private final SkewedClock clock;
    private final Service coordinator = new Service("coordinator");
    private final Service worker = new Service("worker");

    /** A process that is restarted when it crashes. */
    private final class Service {
        private final String command;
        private @Nullable Node node;
        private long exitedNanos;

        Service(String command) {
            this.command = command;
        }

        /**
         * Starts the process. Only new options are needed, because it has saved the earlier ones.
         */
        void start(String... more) throws IOException {
            List<String> arguments = new ArrayList<>(List.of(command));
            arguments.addAll(List.of(more));
            arguments.addAll(List.of("--data", data.toString(), "--expose-without-encryption"));
            if (command.equals("worker")) {
                arguments.addAll(List.of("--memory", "1G", "--threads", "1"));
            } else {
                arguments.addAll(List.of("--public-visibility", "names"));
            }
            node = Node.start(commandInNamespace(arguments), id + "-" + command, scratch);
            exitedNanos = 0;
        }

        void restartCrashed(long nowNanos) throws IOException {
            if (node == null || node.alive() || NO_RESTART_EXIT_CODES.contains(node.exitCode())) {
                return;
            }
            if (exitedNanos == 0) {
                exitedNanos = nowNanos;
            } else if (nowNanos - exitedNanos > RESTART_NANOS) {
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
        this.clock = SkewedClock.of(scratch.resolve(id + ".clock"));
    }

    private ProcessBuilder commandInNamespace(List<String> arguments) throws IOException {
        ProcessBuilder builder = sahkar.command(arguments);
        builder.command(internet.inNamespace(id, builder.command()));
        clock.applyTo(builder);
        return builder;
    }

    /**
     * Starts the coordinator and the worker for the first time.
     *
     * @param gateways those of the existing coordinators; empty for the first machine
     */
    synchronized void firstBoot(List<String> gateways) throws IOException {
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

    /** Restarts crashed processes, as systemd does. */
    synchronized void restartCrashed() throws IOException {
        coordinator.restartCrashed(System.nanoTime());
        worker.restartCrashed(System.nanoTime());
    }

    synchronized void powerOff() throws InterruptedException {
        coordinator.kill();
        worker.kill();
    }

    /** Starts both processes after a power cut. */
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

    /** Makes the worker leave gracefully. */
    void drain() throws IOException {
        Node.start(
                commandInNamespace(List.of("drain", "--data", data.toString())),
                id + "-drain",
                scratch);
    }

    synchronized void startWorker() throws IOException, InterruptedException {
        worker.kill();
        worker.start();
    }

    /** Changes the machine's address, and restarts the worker on the new one. */
    synchronized void changeAddress() throws IOException, InterruptedException {
        String address = internet.changeAddress(id);
        worker.kill();
        worker.start("--listen", address + ":7400");
    }

    void restoreAddress() throws IOException {
        internet.restoreAddress(id);
    }

    void fillDisk() throws IOException {
        disk.fill();
    }

    void emptyDisk() throws IOException {
        disk.empty();
    }

    /** The clock that this machine's processes see. */
    SkewedClock clock() {
        return clock;
    }

    @Override
    public void close() {
        try {
            powerOff();
            disk.close();
        } catch (IOException e) {
            System.err.println("could not unmount a test disk: " + e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
