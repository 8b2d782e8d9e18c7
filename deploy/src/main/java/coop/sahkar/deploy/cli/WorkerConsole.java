package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.worker.agent.DetachCause;
import coop.sahkar.worker.agent.ShardPhase;
import coop.sahkar.worker.agent.ShardStatus;
import coop.sahkar.worker.agent.WorkerDescriptor;
import coop.sahkar.worker.agent.WorkerListener;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.store.ShardKey;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Shows a donor what the worker does: a line for each change, a bar for each fetch. */
final class WorkerConsole implements WorkerListener {
    private static final int LOOK_MILLIS = 250;

    /** A coordinator that is back by then is not worth a line. */
    private static final int RESTART_SECONDS = 2;

    private final Consumer<String> line;
    private final ConnectionReporter missed;
    private final MessageThrottle repeated = new MessageThrottle();
    private final Map<ShardKey, ShardPhase> shown = new HashMap<>();
    private final Map<ShardKey, Progress> bars = new HashMap<>();

    /** Where others are told that they reach this worker. */
    private volatile String endpoint = "";

    /**
     * @param encrypted whether the worker belongs to a co-operative
     * @param line shows the donor a line
     */
    WorkerConsole(boolean encrypted, Consumer<String> line) {
        this.line = line;
        this.missed =
                new ConnectionReporter(
                        AddressProbe::at,
                        encrypted,
                        CompletableFuture.delayedExecutor(
                                RESTART_SECONDS,
                                TimeUnit.SECONDS,
                                look -> Thread.ofVirtual().name("sahkar-look").start(look)),
                        WorkerConsole::now,
                        line);
    }

    @Override
    public void ready(WorkerDescriptor self) {
        endpoint = self.endpoint();
        line.accept(
                "Worker %s is ready at %s: lends %s and %d thread%s, computes with %s"
                        .formatted(
                                self.workerId(),
                                self.endpoint(),
                                HumanFormat.bytes(self.memoryBytes()),
                                self.threads(),
                                self.threads() == 1 ? "" : "s",
                                self.library()));
    }

    @Override
    public void card(String what) {
        line.accept(what);
    }

    @Override
    public void attached(String coordinator, String coordinatorId) {
        missed.found(coordinator);
        line.accept("Attached to coordinator %s at %s".formatted(coordinatorId, coordinator));
    }

    @Override
    public void relayed(String coordinator, String why) {
        seldom(
                "Others reach this worker through %s: %s. That is slower; %s"
                        .formatted(coordinator, why, direct(coordinator)));
    }

    /** How others would reach this worker without a detour. */
    private String direct(String coordinator) {
        return Endpoint.hidden(endpoint)
                ? "with --listen %s:7400 they may come directly"
                        .formatted(Endpoint.facing(CoordinatorAddressParser.read(coordinator)))
                : "--advertise and a forwarded port help";
    }

    @Override
    public void detached(String coordinator, String why, DetachCause cause) {
        missed.missed(coordinator, why, cause);
    }

    /** What is tried again and again, and comes to the same. */
    private void seldom(String what) {
        repeated.say(what, now()).ifPresent(_ -> line.accept(what));
    }

    private static long now() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /** Looks at the worker's shards again and again, until it has left. */
    void watch(WorkerNode node, WorkerShutdown departure) throws InterruptedException {
        do {
            node.shards().forEach(this::look);
        } while (!departure.await(LOOK_MILLIS));
    }

    private void look(ShardStatus shard) {
        ShardPhase before = shown.put(shard.key(), shard.phase());
        String name =
                "%s blocks %s"
                        .formatted(
                                shard.key().modelId().replaceFirst("@.*", ""),
                                HumanFormat.blocks(shard.key().span()));
        if (shard.phase() == ShardPhase.FETCHING && shard.bytesTotal() > 0) {
            bars.computeIfAbsent(
                            shard.key(),
                            _ -> Progress.ofBytes("Fetching " + name, shard.bytesTotal()))
                    .at(shard.bytesDone());
        } else if (bars.containsKey(shard.key())) {
            bars.remove(shard.key()).close();
        }
        if (before != shard.phase()) {
            switch (shard.phase()) {
                case SERVING -> line.accept("Serving " + name);
                case FAILED -> seldom("Failed with %s: %s".formatted(name, shard.failure()));
                case DRAINED -> line.accept("Gave up " + name);
                case FETCHING, FETCHED, LOADING, LOADED, DRAINING -> {}
            }
        }
    }
}
