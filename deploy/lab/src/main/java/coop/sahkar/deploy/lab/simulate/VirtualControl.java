package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.base.Backoff;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.Problem;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/** A simulated worker's control streams to the coordinators: handshake, reports and reconnects. */
final class VirtualControl {
    private static final long WELCOME_TIMEOUT_MILLIS = 10_000;

    private final VirtualWorker worker;
    private final World world;
    private final SeededRandom random;
    private final List<ControlPath> paths = new ArrayList<>();
    private final SortedMap<String, Integer> failures = new TreeMap<>();
    private long lastStreamId;

    VirtualControl(VirtualWorker worker, World world, SeededRandom random) {
        this.worker = worker;
        this.world = world;
        this.random = random;
    }

    void add(ControlPath path) {
        paths.add(path);
    }

    List<ControlPath> paths() {
        return Collections.unmodifiableList(paths);
    }

    ControlPath pathTo(VirtualCoordinator coordinator) {
        return paths.stream().filter(p -> p.coordinator == coordinator).findFirst().orElseThrow();
    }

    /** Whether at least one coordinator is reachable in both directions. */
    boolean isConnected() {
        return paths.stream().anyMatch(ControlPath::isConnected);
    }

    /** The number of queued messages on the fullest path. */
    int maxQueued() {
        return paths.stream().mapToInt(ControlPath::queuedCount).max().orElse(0);
    }

    /** Connects to all coordinators. */
    void start() {
        paths.forEach(this::connect);
    }

    /** Ends the streams of a dead worker; they are either closed or go silent. */
    void crash(boolean closesConnections) {
        for (ControlPath path : paths) {
            long brokenStream = path.admittedStream;
            if (closesConnections) {
                path.sendUp(() -> path.coordinator.onStreamClosed(path, brokenStream));
            }
            path.stream = 0;
            path.welcomed = false;
        }
    }

    /** Announces that the worker is draining. Reports continue. */
    void announceLeaving() {
        paths.forEach(this::announceLeaving);
    }

    private void announceLeaving(ControlPath path) {
        long stream = path.stream;
        path.sendUp(() -> path.coordinator.onLeaving(path, stream));
    }

    /** Whether any coordinator has admitted the worker. */
    boolean isAttached() {
        return paths.stream().anyMatch(path -> path.welcomed && path.stream != 0);
    }

    /** Reports a state change immediately. */
    void report() {
        paths.stream().filter(p -> p.welcomed && p.stream != 0).forEach(this::reportNow);
    }

    private void connect(ControlPath path) {
        long stream = ++lastStreamId;
        path.stream = stream;
        path.welcomed = false;
        WorkerRecord self = workerRecord();
        path.sendUp(() -> path.coordinator.onHello(path, stream, self));
        worker.schedule(
                WELCOME_TIMEOUT_MILLIS,
                () -> {
                    if (path.stream == stream && !path.welcomed) {
                        onStreamBroken(path, stream);
                    }
                });
    }

    private WorkerRecord workerRecord() {
        Hardware hardware = worker.hardware;
        return new WorkerRecord(
                worker.id,
                worker.id + ".sim:7400",
                "simulated",
                "llama.cpp b4916",
                hardware.memoryBytes(),
                hardware.claimedBytesPerSecond(),
                1,
                world.nowMillis(),
                "",
                "");
    }

    void onStreamBroken(ControlPath path, long stream) {
        reconnectAfter(
                path,
                stream,
                ReconnectPolicy.DEFAULT.lost().millis(countFailure(path), random.generator()));
    }

    /** Backs off after a coordinator rejected the worker. */
    void onRejected(ControlPath path, long stream, Problem.Kind kind) {
        Backoff backoff = ReconnectPolicy.DEFAULT.after(kind);
        reconnectAfter(path, stream, backoff.millis(countFailure(path), random.generator()));
    }

    private int countFailure(ControlPath path) {
        return failures.merge(path.coordinator.id, 1, Integer::sum);
    }

    private void reconnectAfter(ControlPath path, long stream, long waitMillis) {
        if (worker.isUp() && path.stream == stream) {
            path.stream = 0;
            path.welcomed = false;
            worker.schedule(
                    waitMillis,
                    () -> {
                        if (path.stream == 0) {
                            connect(path);
                        }
                    });
        }
    }

    void onWelcome(ControlPath path, long stream) {
        if (worker.isUp() && path.stream == stream && !path.welcomed) {
            path.welcomed = true;
            failures.remove(path.coordinator.id);
            if (worker.isLeaving()) {
                announceLeaving(path);
            }
            report(path, stream);
        }
    }

    private void report(ControlPath path, long stream) {
        if (path.stream == stream && path.welcomed) {
            reportNow(path);
            worker.startPrefetch();
            worker.schedule(world.policy().reportIntervalMillis(), () -> report(path, stream));
        }
    }

    private void reportNow(ControlPath path) {
        long stream = path.stream;
        long generation = worker.desired().generation();
        var statuses = worker.shards().stream().map(VirtualShard::status).toList();
        List<HeldShard> heldShards = worker.onDisk();
        path.sendUp(
                () -> path.coordinator.onReport(path, stream, generation, statuses, heldShards));
    }
}
