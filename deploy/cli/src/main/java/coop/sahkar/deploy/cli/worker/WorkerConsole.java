package coop.sahkar.deploy.cli.worker;

import coop.sahkar.deploy.cli.connect.AddressProbe;
import coop.sahkar.deploy.cli.connect.CoordinatorAddressParser;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.MessageThrottle;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.store.piece.ShardKey;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/**
 * Shows the donor what the worker does: a line for each state change and a progress bar for each
 * download.
 */
final class WorkerConsole implements WorkerListener {
    private static final int POLL_MILLIS = 250;

    /** An outage shorter than this is not reported. */
    private static final int RESTART_GRACE_SECONDS = 2;

    private final Consumer<String> output;
    private final ConnectionReporter connections;
    private final MessageThrottle throttle = new MessageThrottle();
    private final AtomicReference<String> reportedOwner = new AtomicReference<>("");
    private final Map<ShardKey, ShardPhase> lastPhases = new HashMap<>();
    private final Map<ShardKey, Progress> bars = new HashMap<>();

    /** The worker's advertised address. */
    private volatile String endpoint = "";

    /**
     * Creates the console.
     *
     * @param encrypted whether the worker belongs to a co-operative and so uses TLS
     * @param output prints a line for the donor
     */
    WorkerConsole(boolean encrypted, Consumer<String> output) {
        this.output = output;
        this.connections =
                new ConnectionReporter(
                        AddressProbe::probe,
                        encrypted,
                        CompletableFuture.delayedExecutor(
                                RESTART_GRACE_SECONDS,
                                TimeUnit.SECONDS,
                                task -> Thread.ofVirtual().name("sahkar-probe").start(task)),
                        WorkerConsole::nowMillis,
                        output);
    }

    @Override
    public void onReady(WorkerDescriptor self) {
        endpoint = self.endpoint();
        output.accept(
                "Worker %s is ready at %s: lends %s and %d thread%s, computes with %s"
                        .formatted(
                                self.workerId(),
                                self.endpoint(),
                                ByteSizes.format(self.memoryBytes()),
                                self.threads(),
                                self.threads() == 1 ? "" : "s",
                                self.library()));
    }

    @Override
    public void onGpuStatus(String message) {
        output.accept(message);
    }

    @Override
    public void onAttached(String coordinator, String coordinatorId) {
        connections.onAttached(coordinator);
        output.accept("Attached to coordinator %s at %s".formatted(coordinatorId, coordinator));
    }

    @Override
    public void onOwnerVerified(String account, String claimed) {
        if (!account.equals(reportedOwner.getAndSet(account))) {
            String ignored =
                    claimed.isEmpty() || claimed.equals(account)
                            ? ""
                            : "; --owner %s is ignored".formatted(claimed);
            output.accept(
                    "This machine belongs to the account %s, which earns its credits%s"
                            .formatted(account, ignored));
        }
    }

    @Override
    public void onRelayed(String coordinator, String reason) {
        printThrottled(
                "Others reach this worker through %s: %s. That is slower; %s"
                        .formatted(
                                coordinator,
                                NetworkErrors.rewrite(reason),
                                directConnectionHint(coordinator)));
    }

    /** Explains how to let peers connect without the relay. */
    private String directConnectionHint(String coordinator) {
        return Endpoint.isLoopbackLiteral(endpoint)
                ? "--listen %s:7400 may allow direct connections, behind NAT only with --advertise and a forwarded port"
                        .formatted(
                                Endpoint.localAddressFacing(
                                        CoordinatorAddressParser.parse(coordinator)))
                : "--advertise and a forwarded port allow direct connections";
    }

    @Override
    public void onDetached(String coordinator, String reason, DetachCause cause) {
        connections.onDetached(coordinator, reason, cause);
    }

    /** Prints a message that retries may repeat, with backoff. */
    private void printThrottled(String message) {
        throttle.tryReport(message, nowMillis()).ifPresent(_ -> output.accept(message));
    }

    private static long nowMillis() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /** Polls and shows the state of the shards until the worker has shut down. */
    void pollUntilShutdown(WorkerNode node, WorkerShutdown shutdown) throws InterruptedException {
        do {
            node.shards().forEach(this::showShard);
        } while (!shutdown.await(POLL_MILLIS));
    }

    private void showShard(ShardStatus shard) {
        ShardPhase previous = lastPhases.put(shard.key(), shard.phase());
        String name =
                "%s layers %s"
                        .formatted(
                                shard.key().modelId().replaceFirst("@.*", ""),
                                HumanFormat.blocks(shard.key().span()));
        if (shard.phase() == ShardPhase.FETCHING && shard.bytesTotal() > 0) {
            bars.computeIfAbsent(
                            shard.key(),
                            _ -> Progress.ofBytes("Fetching " + name, shard.bytesTotal()))
                    .update(shard.bytesDone());
        } else if (bars.containsKey(shard.key())) {
            bars.remove(shard.key()).close();
        }
        if (previous != shard.phase()) {
            switch (shard.phase()) {
                case SERVING -> output.accept("Serving " + name);
                case FAILED ->
                        printThrottled(
                                "Failed to serve %s: %s"
                                        .formatted(name, NetworkErrors.rewrite(shard.failure())));
                case DRAINED -> output.accept("Released " + name);
                case FETCHING, FETCHED, LOADING, LOADED, DRAINING -> {}
            }
        }
    }
}
