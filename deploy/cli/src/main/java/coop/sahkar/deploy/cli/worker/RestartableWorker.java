package coop.sahkar.deploy.cli.worker;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.donor.AutoUpgrade.Health;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.LentEngine;
import coop.sahkar.donor.Supervisor;
import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerCertificate;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.agent.config.WorkerIdentity;
import coop.sahkar.worker.agent.config.WorkerOptions;
import coop.sahkar.worker.agent.host.WorkerCache;
import coop.sahkar.worker.agent.reconcile.ShardPhase;
import coop.sahkar.worker.agent.reconcile.ShardStatus;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The worker of this process across pauses. It keeps the data folder locked and the cached chats,
 * and notices changes of the machine that need a restart. Only {@link #node} and {@link #close} may
 * be called from other threads than the supervisor's.
 */
final class RestartableWorker implements Supervisor.Worker, AutoCloseable {
    /**
     * Frees memory within five seconds of the command. On a busy machine, its start and the
     * supervisor's poll take up to two seconds, and the unloading one.
     */
    private static final long HANDOVER_MILLIS = 1_750;

    private static final long MACHINE_CHECK_MILLIS = 5_000;

    private final Path folder;
    private final Function<Controls, WorkerOptions> options;
    private final Supplier<Endpoint> listenAddress;
    private final WorkerConsole console;
    private final Time time;
    private final boolean encrypted;
    private final Optional<String> engineUrl;
    private final WriteBudget writes = new WriteBudget();
    private final Map<ShardKey, Long> countedRows = new HashMap<>();
    private volatile WorkerIdentity identity;
    private volatile @Nullable WorkerNode node;
    private volatile @Nullable WorkerCache cache;
    private @Nullable Endpoint boundTo;
    private long checkedAtMillis;
    private boolean gpuDenied = Machine.isGpuAccessDenied();
    private long tokens;
    private long countedEngineTokens;
    private PoolNotice lastNotice = PoolNotice.getDefaultInstance();
    private long earlierTrafficBytes;

    /**
     * Locks the data folder and joins the pool if there is a token, even if the worker will pause.
     *
     * @param options builds the options for each start
     * @param listenAddress the address that a start would listen on now
     */
    RestartableWorker(
            WorkerOptions first,
            Function<Controls, WorkerOptions> options,
            Supplier<Endpoint> listenAddress,
            WorkerConsole console,
            Time time)
            throws WorkerException, IOException {
        this.folder = first.data();
        this.options = options;
        this.engineUrl = first.engine().map(engine -> engine.address().toString());
        this.listenAddress = listenAddress;
        this.console = console;
        this.time = time;
        this.identity = WorkerIdentity.open(folder, first.name(), new SecureRandom());
        try {
            if (first.joinToken() != null) {
                WorkerCertificate.open(first, identity.workerId(), time).close();
            }
        } catch (WorkerException e) {
            identity.close();
            throw e;
        }
        this.encrypted = NodeMembership.load(folder).hasCertificate();
        this.checkedAtMillis = time.monotonicMillis();
    }

    /** The running worker; empty during a pause. */
    Optional<WorkerNode> node() {
        return Optional.ofNullable(node);
    }

    @Override
    public void start(Controls controls) throws WorkerException {
        var _ = restoreFolder();
        if (encrypted && !NodeMembership.load(folder).hasCertificate()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The worker's certificate in %s was deleted, so it has stopped. Join the pool again with a new token: sahkar worker --join FILE --id NEW-NAME"
                            .formatted(folder));
        }
        boundTo = listenAddress.get();
        WorkerOptions next = options.apply(controls);
        WorkerNode started =
                WorkerNode.start(
                        next, identity, cacheFor(next), controls.modelTerms(), console, time);
        node = started;
        started.metricsUrl().ifPresent(url -> console.print("Metrics at " + url));
    }

    /** Returns the cache of the last start, unless the donor has changed its limits. */
    private WorkerCache cacheFor(WorkerOptions next) {
        WorkerCache current = cache;
        if (current == null || !current.hasLimits(next.logDiskBytes(), next.cacheDiskBytes())) {
            closeCache();
            current =
                    new WorkerCache(
                            folder, next.logDiskBytes(), next.cacheDiskBytes(), writes, time);
            cache = current;
        }
        return current;
    }

    private void closeCache() {
        Optional.ofNullable(cache).ifPresent(WorkerCache::close);
    }

    @Override
    public void stop() throws InterruptedException {
        WorkerNode running = Objects.requireNonNull(node);
        long _ = tokens();
        try {
            running.suspend(HANDOVER_MILLIS);
        } finally {
            running.abortDrain();
            running.close();
            earlierTrafficBytes += running.trafficBytes();
            countedRows.clear();
            countedEngineTokens = 0;
            node = null;
            console.onStopped();
        }
    }

    @Override
    public long handoverSeconds() {
        return node().map(WorkerNode::handoverSeconds).orElse(0);
    }

    @Override
    public boolean hasUnloadedChats() {
        WorkerCache current = cache;
        return current != null && current.unloadedSessions() > 0;
    }

    @Override
    public Health health() {
        return isAttached() && engine().filter(LentEngine::isServing).isPresent()
                ? Health.SERVING
                : health(shards(), isAttached(), console.wasRefused());
    }

    static Health health(List<ShardStatus> shards, boolean attached, boolean refused) {
        if (shards.stream().anyMatch(shard -> shard.phase() == ShardPhase.SERVING)) {
            return Health.SERVING;
        }
        if (shards.stream().anyMatch(RestartableWorker::failedAfterDownload)) {
            return Health.FAILED;
        }
        if (attached) {
            return shards.isEmpty() ? Health.UNASSIGNED : Health.PENDING;
        }
        return refused ? Health.REFUSED : Health.PENDING;
    }

    private static boolean failedAfterDownload(ShardStatus shard) {
        return shard.phase() == ShardPhase.FAILED
                && shard.bytesTotal() > 0
                && shard.bytesDone() >= shard.bytesTotal();
    }

    @Override
    public void beginHandover() {
        node().ifPresent(WorkerNode::beginLeave);
    }

    @Override
    public boolean needsRestart() {
        if (time.monotonicMillis() - checkedAtMillis < MACHINE_CHECK_MILLIS) {
            return false;
        }
        checkedAtMillis = time.monotonicMillis();
        boolean gpuWasDenied = gpuDenied;
        gpuDenied = Machine.isGpuAccessDenied();
        return restoreFolder()
                || (gpuWasDenied && !gpuDenied)
                || (node != null && !listenAddress.get().equals(boundTo));
    }

    /**
     * Creates the data folder again if it was cleaned up; returns whether that was necessary.
     *
     * @throws CommandFailure if the worker cannot go on
     */
    private boolean restoreFolder() {
        boolean intact = identity.isIntact();
        try {
            if (!intact) {
                identity.close();
                identity = WorkerIdentity.open(folder, identity.workerId(), new SecureRandom());
                console.print(
                        "Files in %s were deleted; the worker restores them".formatted(folder));
            }
        } catch (WorkerException | IOException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }

        return !intact;
    }

    @Override
    public void announceStop(long inSeconds) {
        node().ifPresent(running -> running.announceStop(inSeconds));
    }

    @Override
    public void announceTerms(DonorTerms terms) {
        node().ifPresent(running -> running.announceTerms(terms));
    }

    @Override
    public void announcePause(long resumesInSeconds, boolean shortOfMemory) {
        PoolNotice _ = notice(); // the pool's answer to the pause no longer counts this machine
        node().ifPresent(running -> running.announcePause(resumesInSeconds, shortOfMemory));
    }

    @Override
    public PoolNotice notice() {
        node().ifPresent(running -> lastNotice = running.notice());
        return lastNotice;
    }

    @Override
    public String layers() {
        return shards().stream()
                .filter(shard -> shard.phase() == ShardPhase.SERVING)
                .map(shard -> WorkerShutdown.formatShard(shard.key()))
                .collect(Collectors.joining(", "));
    }

    @Override
    public Optional<LentEngine> engine() {
        return engineUrl.map(url ->
                new LentEngine(
                        url, node().flatMap(WorkerNode::engineStatus).orElse(LentEngine.UNKNOWN)));
    }

    private List<ShardStatus> shards() {
        return node().map(WorkerNode::shards).orElse(List.of());
    }

    @Override
    public long tokens() {
        Map<ShardKey, Long> before = new HashMap<>(countedRows);
        countedRows.clear();
        for (ShardStatus shard : shards()) {
            long rows = shard.stats() == null ? 0 : shard.stats().rowsComputed();
            long counted = before.getOrDefault(shard.key(), 0L);
            tokens += rows >= counted ? rows - counted : rows; // fewer after a reload
            countedRows.put(shard.key(), rows);
        }
        long engineTokens = engine().map(lent -> lent.status().tokens()).orElse(0L);
        tokens += Math.max(0, engineTokens - countedEngineTokens);
        countedEngineTokens = engineTokens;
        return tokens;
    }

    @Override
    public long trafficBytes() {
        return earlierTrafficBytes + node().map(WorkerNode::trafficBytes).orElse(0L);
    }

    @Override
    public WriteBudget writes() {
        return writes;
    }

    @Override
    public boolean isAttached() {
        return node().map(WorkerNode::isAttached).orElse(false);
    }

    @Override
    public String activity() {
        Optional<LentEngine> engine = engine();
        if (engine.isPresent() && isAttached()) {
            return engine.get().activity();
        }
        return servingActivity()
                + prefetchActivity(node().map(WorkerNode::prefetches).orElse(List.of()));
    }

    /**
     * Describes the first prefetch that has started and is not complete; empty if there is none.
     */
    private static String prefetchActivity(List<ShardStatus> prefetches) {
        for (ShardStatus shard : prefetches) {
            if (shard.phase() == ShardPhase.FAILED) {
                return "; cannot download %s: %s"
                        .formatted(
                                shard.key().description(), NetworkErrors.rewrite(shard.failure()));
            }
            if (shard.bytesDone() < shard.bytesTotal()) {
                return "; downloading %s (%d%% of %s)"
                        .formatted(
                                shard.key().description(),
                                100 * shard.bytesDone() / shard.bytesTotal(),
                                ByteSizes.format(shard.bytesTotal()));
            }
        }
        return "";
    }

    private String servingActivity() {
        List<ShardStatus> shards = shards();
        long layers =
                shards.stream()
                        .filter(shard -> shard.phase() == ShardPhase.SERVING)
                        .mapToLong(shard -> shard.key().span().length())
                        .sum();
        if (!isAttached()) {
            return "Connecting to the pool";
        }
        if (layers == 0) {
            return shards.isEmpty() ? "Waiting for layers to serve" : "Preparing layers";
        }
        int sessions = node().map(WorkerNode::sessions).orElse(0);
        return "Serving %d layer%s, %s"
                .formatted(
                        layers,
                        layers == 1 ? "" : "s",
                        sessions == 0
                                ? "idle"
                                : sessions == 1 ? "1 session" : sessions + " sessions");
    }

    @Override
    public void close() throws IOException {
        node().ifPresent(WorkerNode::close);
        closeCache();
        identity.close();
    }
}
