package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.AddressProbe;
import coop.sahkar.deploy.cli.connect.CoordinatorAddressParser;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.MessageThrottle;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.deploy.terminal.StatusLine;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.donor.LentEngine;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.Supervisor;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.WorkerDescriptor;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import coop.sahkar.worker.external.EngineStatus;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Shows the donor what the worker does: a line for each state change and a progress bar for each
 * download.
 */
final class WorkerConsole implements WorkerListener {
    /** A worker that is displaced this soon after its start is the newcomer of the two. */
    private static final long NEWCOMER_MILLIS = 5 * 60_000;

    private static final int MAX_DISPLACEMENTS = 3;

    /** An outage shorter than this is not reported. */
    private static final int RESTART_GRACE_SECONDS = 2;

    private final Consumer<String> output;
    private final StatusLine statusLine;
    private final Problems problems;
    private final long startedAtMillis = nowMillis();
    private final Map<String, Integer> displacements = new ConcurrentHashMap<>();
    private final ConnectionReporter connections;
    private final MessageThrottle throttle = new MessageThrottle();

    /** Every coordinator reports the relay, and the advice is the same. */
    private final MessageThrottle relayThrottle = new MessageThrottle();

    private final AtomicReference<String> reportedOwner = new AtomicReference<>("");
    private final Map<ShardKey, ShardPhase> lastPhases = new HashMap<>();
    private final Map<ShardKey, Progress> bars = new HashMap<>();

    private final AtomicReference<List<String>> engineLines = new AtomicReference<>(List.of());

    /** The worker's advertised address. */
    private volatile String endpoint = "";

    private volatile String workerId = "";
    private volatile String machineName = "";
    private volatile String engineUrl = "";
    private volatile boolean duplicate;
    private volatile boolean refused;
    private boolean serving;
    private String lastOutage = "";
    private String lastAnnouncement = "";

    /**
     * Creates the console.
     *
     * @param encrypted whether the worker belongs to a co-operative and so uses TLS
     * @param output prints a line for the donor
     */
    WorkerConsole(boolean encrypted, InstantSource clock, Consumer<String> output) {
        this.statusLine = new StatusLine(output);
        this.output = statusLine::printLine;
        this.problems = new Problems(clock, this.output);
        this.connections =
                new ConnectionReporter(
                        AddressProbe::probe,
                        encrypted,
                        CompletableFuture.delayedExecutor(
                                RESTART_GRACE_SECONDS,
                                TimeUnit.SECONDS,
                                task -> Thread.ofVirtual().name("sahkar-probe").start(task)),
                        WorkerConsole::nowMillis,
                        message -> {
                            var _ = problems.record(Problems.Kind.CONNECTION, message);
                            print(message);
                        });
    }

    Problems problems() {
        return problems;
    }

    /** Sets the name under which members see this machine; empty for the worker's id. */
    void setMachineName(String name) {
        machineName = name;
    }

    /** Sets the address of the engine that the worker lends instead of memory. */
    void setEngineUrl(String url) {
        engineUrl = url;
    }

    /** Prints a line for the donor. */
    void print(String line) {
        output.accept(line);
    }

    @Override
    public void onReady(WorkerDescriptor self) {
        endpoint = self.endpoint();
        workerId = self.workerId();
        String lent =
                engineUrl.isEmpty()
                        ? "%s and %d thread%s, computes with %s"
                                .formatted(
                                        ByteSizes.format(self.memoryBytes()),
                                        self.threads(),
                                        self.threads() == 1 ? "" : "s",
                                        self.library())
                        : "the engine at " + engineUrl;
        output.accept(
                "Worker %s is ready at %s: lends %s"
                        .formatted(
                                machineName.isEmpty() ? self.workerId() : machineName,
                                self.endpoint(),
                                lent));
    }

    /** Prints the lines of the engine's description that have changed. */
    @Override
    public void onEngineChanged(EngineStatus status) {
        LentEngine engine = new LentEngine(engineUrl, status);
        engine.updateProblems(problems);
        List<String> lines = engine.lines();
        List<String> printed = engineLines.getAndSet(lines);
        lines.stream()
                .skip(status.product().isEmpty() ? 1 : 0) // onReady has printed the address
                .filter(line -> !printed.contains(line))
                .forEach(output);
    }

    @Override
    public void onGpuStatus(String message) {
        output.accept(message);
    }

    @Override
    public void onGpuProblem(String message) {
        problems.report(Problems.Kind.GPU, message);
    }

    @Override
    public void onQuarantine(String reason) {
        if (reason.isEmpty()) {
            problems.resolve(Problems.Kind.QUARANTINE);
            output.accept("The quarantine has ended");
        } else {
            problems.report(
                    Problems.Kind.QUARANTINE,
                    "This worker is %s. Test its memory, undo any overclocking and update its drivers; it returns once it passes the pool's checks"
                            .formatted(reason));
        }
    }

    @Override
    public void onLineChanged(boolean dropsLargePackets) {
        if (dropsLargePackets) {
            problems.report(
                    Problems.Kind.LINE,
                    "This line drops large packets, as some VPNs and routers do, so downloads and requests stall; "
                            + NetworkErrors.LARGE_PACKETS_REMEDY);
        } else {
            problems.resolve(Problems.Kind.LINE);
            output.accept("The line no longer drops large packets");
        }
    }

    @Override
    public void onAttached(String coordinator, String coordinatorId) {
        connections.onAttached(coordinator);
        problems.resolve(Problems.Kind.CONNECTION);
        output.accept(
                "Attached to coordinator%s at %s"
                        .formatted(
                                coordinatorId.equals("coordinator") ? "" : " " + coordinatorId,
                                coordinator));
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
        if (Endpoint.isLoopbackLiteral(coordinator) && Endpoint.isLoopbackLiteral(endpoint)) {
            return; // A relay on this machine is no detour.
        }
        if (relayThrottle.tryReport(endpoint, nowMillis()).isEmpty()) {
            return;
        }
        print(
                "Others reach this worker through %s: %s. That is slower, unless they find a direct link; %s"
                        .formatted(
                                coordinator,
                                NetworkErrors.rewrite(reason),
                                directConnectionHint(coordinator)));
    }

    /** Explains how to let peers connect without the relay. */
    private String directConnectionHint(String coordinator) {
        return Endpoint.isLoopbackLiteral(endpoint)
                ? "'sahkar worker --listen %s:7400' may allow direct connections, behind NAT only with --advertise and a forwarded port"
                        .formatted(
                                Endpoint.localAddressFacing(
                                        CoordinatorAddressParser.parse(coordinator)))
                : "--advertise and a forwarded port allow direct connections";
    }

    @Override
    public void onDetached(String coordinator, String reason, DetachCause cause) {
        if (cause == DetachCause.SUPERSEDED) {
            return;
        }
        refused = cause == DetachCause.REFUSED;
        if (cause == DetachCause.DUPLICATE_ID) {
            int count = displacements.merge(coordinator, 1, Integer::sum);
            if (count >= MAX_DISPLACEMENTS || nowMillis() - startedAtMillis < NEWCOMER_MILLIS) {
                duplicate = true;
            }
        }
        connections.onDetached(coordinator, reason, cause);
    }

    /** True if the last connection ended with a coordinator's refusal. */
    boolean wasRefused() {
        return refused;
    }

    /** Prints a message that retries may repeat, with backoff. */
    private void printThrottled(String message) {
        throttle.tryReport(message, nowMillis()).ifPresent(_ -> output.accept(message));
    }

    private static long nowMillis() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /**
     * Checks that no other machine has this worker's id. Two of them would displace each other
     * forever.
     *
     * @throws CommandFailure if this worker must give way
     */
    void requireUniqueId() {
        if (duplicate) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Another machine runs worker %s too, so this one has stopped. If this system was copied, delete the folder 'worker' in its data folder and join the pool again."
                            .formatted(workerId));
        }
    }

    /**
     * Shows the changes of the shards, and the status line unless a progress bar needs its place.
     */
    void show(List<ShardStatus> shards, Supervisor.Status status) {
        Set<ShardKey> keys = shards.stream().map(ShardStatus::key).collect(Collectors.toSet());
        lastPhases.keySet().retainAll(keys);
        List.copyOf(bars.keySet()).stream()
                .filter(key -> !keys.contains(key))
                .forEach(this::closeBar);
        if (shards.stream().anyMatch(shard -> shard.phase() == ShardPhase.FETCHING)) {
            statusLine.show("");
        }
        shards.forEach(this::showShard);
        boolean allServed = shards.stream().allMatch(shard -> shard.phase() == ShardPhase.SERVING);
        serving = (allServed && !shards.isEmpty()) || status.engine().isPresent();
        if (allServed) {
            problems.resolve(Problems.Kind.SHARD);
        }
        String outage = status.notice().getOutage().replaceAll("\\p{Cntrl}", " ");
        if (!outage.equals(lastOutage) && !outage.isEmpty()) {
            printThrottled(outage);
        }
        lastOutage = outage;
        showAnnouncement(status.notice().getAnnouncement());
        if (bars.isEmpty() && StandardStreams.isStderrTerminal()) {
            statusLine.show(
                    String.format(
                            Locale.ENGLISH,
                            "%s%s | tokens: %,d today, %,d in total",
                            status.activity(),
                            outage.isEmpty() ? "" : " | " + summary(outage),
                            status.given().tokensToday(),
                            status.given().tokensInTotal()));
        }
    }

    /** Prints the operators' notice whenever it changes. */
    void showAnnouncement(String announcement) {
        if (!announcement.equals(lastAnnouncement) && !announcement.isEmpty()) {
            output.accept("Notice from the pool: " + TerminalText.escape(announcement));
        }
        lastAnnouncement = announcement;
    }

    /**
     * Returns the cause of an outage, without the list of layers before it and the advice after it.
     */
    private static String summary(String outage) {
        return outage.replaceFirst("^No worker serves .*? in all\\)\\. ", "")
                .replaceFirst("(:|\\.)( .*)?$", "");
    }

    /**
     * True if the worker had shards at the last {@link #show}, and served all of them, or if it
     * lends an engine.
     */
    boolean isServing() {
        return serving;
    }

    /** Forgets the shards of a worker that has stopped, and removes the status line. */
    void onStopped() {
        lastPhases.clear();
        engineLines.set(List.of());
        List.copyOf(bars.keySet()).forEach(this::closeBar);
        statusLine.show("");
    }

    private void closeBar(ShardKey key) {
        Progress bar = bars.remove(key);
        if (bar != null) {
            bar.close();
        }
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
        } else {
            closeBar(shard.key());
        }
        if (previous != shard.phase()) {
            switch (shard.phase()) {
                case SERVING -> output.accept("Serving " + name);
                case FAILED -> {
                    String message =
                            "Failed to serve %s: %s"
                                    .formatted(name, NetworkErrors.rewrite(shard.failure()));
                    var _ = problems.record(Problems.Kind.SHARD, message);
                    printThrottled(message);
                }
                case DRAINED -> output.accept("Released " + name);
                case FETCHING, FETCHED, LOADING, LOADED, DRAINING -> {}
            }
        }
    }
}
