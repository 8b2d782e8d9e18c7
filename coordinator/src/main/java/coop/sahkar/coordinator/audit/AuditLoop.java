package coop.sahkar.coordinator.audit;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.ledger.CreditAccount;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link LayerAuditor}, and the route audits of older workers, while this coordinator is
 * the leader. A route audit blocks for minutes, so each has its own thread.
 */
public final class AuditLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AuditLoop.class);
    private static final int TICK_MILLIS = 500;

    /**
     * A large pool sends tasks to its workers no more often than once in this many scan intervals.
     */
    private static final int CHECK_SCANS = 3;

    /** Audits run this many times as often while a worker is under suspicion. */
    private static final int SUSPECT_SPEEDUP = 10;

    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LongSupplier unixMillis;
    private final RandomGenerator random = new SecureRandom();
    private final AuditCounts counts = new AuditCounts();
    private final PeriodicTask loop;
    private final PeriodicTask checkLoop;
    private @Nullable LayerAuditor layerAuditor; // null unless leading
    private Set<String> excluded = Set.of();
    private @Nullable Auditor auditor; // null unless leading
    private long lastAuditMillis;

    /** The next pause as a multiple of the interval, so that a new interval applies at once. */
    private double pauseFactor;

    /**
     * Creates the loop without starting it.
     *
     * @param unixMillis the clock for exclusion timestamps
     */
    public AuditLoop(ReplicatedLog log, Liveness liveness, LongSupplier unixMillis, Time time) {
        this.log = log;
        this.liveness = liveness;
        this.unixMillis = unixMillis;
        this.loop = new PeriodicTask("sahkar-audit", time);
        this.checkLoop = new PeriodicTask("sahkar-checks", time);
    }

    /**
     * Starts the loop.
     *
     * @param probes sends probes along the same path as user requests
     * @param onExcluded receives the id of each newly excluded worker, on every coordinator
     */
    public void start(ProbeRunner probes, Consumer<String> onExcluded) {
        loop.start(() -> tick(probes), TICK_MILLIS);
        checkLoop.start(new PacedScan(liveness, CHECK_SCANS, () -> check(onExcluded)), TICK_MILLIS);
    }

    private void check(Consumer<String> onExcluded) {
        PoolState state = log.state();
        state.members().excluded().keySet().stream()
                .filter(id -> !excluded.contains(id))
                .forEach(onExcluded);
        excluded = state.members().excluded().keySet();
        if (!log.isLeader() || state.cluster().level() < FeatureLevel.AUDITS) {
            layerAuditor = null;
            liveness.checks()
                    .post(
                            log.isLeader() ? new CheckBoard.Posted(Map.of(), Map.of()) : null,
                            state.workers().keySet());
            var _ = liveness.checks().takeSelfTestFailures();
            return;
        }
        if (layerAuditor == null) {
            layerAuditor = new LayerAuditor(liveness, counts, random);
        }
        try {
            layerAuditor.tick(state, unixMillis.getAsLong()).forEach(this::propose);
        } catch (LogUnavailableException e) {
            LOG.warn(
                    "A check's verdict is not recorded, and the check will be repeated: {}",
                    e.getMessage());
        }
    }

    /** Returns the trial outcomes since this coordinator started. */
    public AuditCounts counts() {
        return counts;
    }

    private void propose(Command command) {
        Optional<Refusal> refusal = log.propose(command);
        if (refusal.isPresent()) {
            LOG.warn("A check's verdict was refused: {}", refusal.get().message());
        } else if (command instanceof Command.ExcludeWorker(var exclusion)) {
            LOG.warn("{} is {}", exclusion.workerId(), exclusion.reason());
        } else if (command instanceof Command.ReadmitWorker(var workerId)) {
            LOG.info("{} has left its quarantine", workerId);
        }
    }

    private void tick(ProbeRunner probes) {
        try {
            PoolState state = log.state();
            int interval = state.policy().auditIntervalMillis();
            if (!state.auditsWorkers() || !log.isLeader()) {
                auditor = null;
            } else if (auditor == null) {
                auditor = new Auditor(log, probes, counts, random, unixMillis);
                scheduleNext(1);
            } else if (liveness.clockMillis() - lastAuditMillis >= interval * pauseFactor) {
                scheduleNext(1); // applies even if this audit throws
                NavigableMap<String, WorkerPresence> serving = servingWorkers();
                auditor.audit(state, serving, useMicros(state));
                scheduleNext(auditor.hasSuspects(serving) ? SUSPECT_SPEEDUP : 1);
            }
        } catch (InterruptedException closing) {
            Thread.currentThread().interrupt();
        }
    }

    /** Audits are not posted to the ledger, so what all accounts have spent is real use. */
    private static long useMicros(PoolState state) {
        return (long)
                state.ledger().accounts().values().stream()
                        .mapToDouble(CreditAccount::spentMicros)
                        .sum();
    }

    /**
     * Schedules the next audit after 0.5 to 1.5 intervals, so that workers cannot predict it.
     *
     * @param speedup divides the pause
     */
    private void scheduleNext(int speedup) {
        lastAuditMillis = liveness.clockMillis();
        pauseFactor = (0.5 + random.nextDouble()) / speedup;
    }

    private NavigableMap<String, WorkerPresence> servingWorkers() {
        NavigableMap<String, WorkerPresence> serving = new TreeMap<>(liveness.snapshot());
        serving.values()
                .removeIf(worker ->
                        worker.state() != State.CONNECTED
                                || log.state().members().excluded().containsKey(worker.workerId())
                                || liveness.standings(log.state()).isStranger(worker.workerId())
                                || worker.shards().stream().noneMatch(ShardStatus::serving));
        return serving;
    }

    @Override
    public void close() {
        loop.close();
        checkLoop.close();
    }
}
