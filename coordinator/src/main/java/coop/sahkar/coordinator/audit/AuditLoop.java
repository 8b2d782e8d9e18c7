package coop.sahkar.coordinator.audit;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.PacedScan;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the {@link LayerAuditor} while this coordinator is the leader. */
public final class AuditLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(AuditLoop.class);
    private static final int TICK_MILLIS = 500;

    /**
     * A large pool sends tasks to its workers no more often than once in this many scan intervals.
     */
    private static final int CHECK_SCANS = 3;

    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LongSupplier unixMillis;
    private final RandomGenerator random = new SecureRandom();
    private final AuditCounts counts = new AuditCounts();
    private final PeriodicTask loop;
    private @Nullable LayerAuditor layerAuditor; // null unless leading
    private Set<String> excluded = Set.of();

    /**
     * Creates the loop without starting it.
     *
     * @param unixMillis the clock for exclusion timestamps
     */
    public AuditLoop(ReplicatedLog log, Liveness liveness, LongSupplier unixMillis, Time time) {
        this.log = log;
        this.liveness = liveness;
        this.unixMillis = unixMillis;
        this.loop = new PeriodicTask("sahkar-checks", time);
    }

    /**
     * Starts the loop.
     *
     * @param onExcluded receives the id of each newly excluded worker, on every coordinator
     */
    public void start(Consumer<String> onExcluded) {
        loop.start(new PacedScan(liveness, CHECK_SCANS, () -> check(onExcluded)), TICK_MILLIS);
    }

    private void check(Consumer<String> onExcluded) {
        PoolState state = log.state();
        state.members().excluded().keySet().stream()
                .filter(id -> !excluded.contains(id))
                .forEach(onExcluded);
        excluded = state.members().excluded().keySet();
        if (!log.isLeader()) {
            layerAuditor = null;
            liveness.checks().post(null, state.workers().keySet());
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

    /** Returns the outcomes of checks since this coordinator started. */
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

    @Override
    public void close() {
        loop.close();
    }
}
