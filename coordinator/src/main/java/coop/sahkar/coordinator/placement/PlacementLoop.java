package coop.sahkar.coordinator.placement;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.SourceMonitor;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.state.Command;
import coop.sahkar.coordinator.state.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Shows the pool to {@link PlacementController} and proposes what it says. One thread owns it. */
public final class PlacementLoop implements AutoCloseable {
    private static final int LOOK_MILLIS = 100;
    private static final Logger LOG = LoggerFactory.getLogger(PlacementLoop.class);

    private final ReplicatedLog log;
    private final Liveness attendance;
    private final SourceMonitor sources;
    private final ScheduledExecutorService thread;

    private final PlacementController decision = new PlacementController();
    private boolean led;
    private volatile boolean frozen;
    private SortedSet<String> here = new TreeSet<>();
    private volatile SortedMap<String, String> shortfalls = new TreeMap<>();
    private volatile SortedMap<String, String> reasons = new TreeMap<>();

    public PlacementLoop(ReplicatedLog log, Liveness attendance, SourceMonitor sources, Time time) {
        this.log = log;
        this.attendance = attendance;
        this.sources = sources;
        this.thread = time.newScheduler("sahkar-placement");
    }

    /** Begins to look. */
    public void start() {
        sources.start();
        var _ =
                thread.scheduleWithFixedDelay(
                        this::look, LOOK_MILLIS, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** Proposes nothing from now on; it still plans, to say what is missing. */
    public void freeze() {
        frozen = true;
    }

    /** Why a model cannot be placed whole, as of the last plan; empty if it can. */
    public String shortfall(String modelId) {
        return shortfalls.getOrDefault(modelId, "");
    }

    /** What keeps a model from being served that only people can mend; empty if nothing does. */
    public String reason(String modelId) {
        return reasons.getOrDefault(modelId, "");
    }

    private void look() {
        try {
            boolean leads = log.leads() && !frozen;
            if (leads && !led) {
                attendance.leases().awaitAnew(attendance.clockMillis());
            }
            led = leads;
            PoolState state = log.state();
            SortedMap<String, WorkerPresence> presence = attendance.now();
            watchForLosses(presence);
            PlacementSnapshot sight =
                    new PlacementSnapshot(
                            state, presence, sources.unsourced(), leads, attendance.clockMillis());
            var proposals = decision.decide(sight);
            shortfalls = decision.shortfalls();
            reasons = decision.reasons();
            proposals.forEach(this::propose);
        } catch (LogUnavailableException e) {
            LOG.warn(
                    "a placement could not be adopted and will be tried again: {}", e.getMessage());
        } catch (RuntimeException e) {
            LOG.error("planning failed and will be tried again", e);
        }
    }

    /** A plan that makes a loss good must not count on a publisher that has ended meanwhile. */
    private void watchForLosses(SortedMap<String, WorkerPresence> presence) {
        SortedSet<String> now = new TreeSet<>();
        presence.forEach((id, worker) -> {
            if (worker.standing() == State.HERE) {
                now.add(id);
            }
        });
        if (!now.containsAll(here)) {
            sources.lookSoon();
        }
        here = now;
    }

    private void propose(Command command) {
        Optional<Refusal> refusal = log.propose(command);
        if (command instanceof AdoptPlacement adopt) {
            long generation = adopt.placement().generation();
            refusal.ifPresentOrElse(
                    r -> LOG.info("placement {} was not adopted: {}", generation, r.message()),
                    () -> LOG.info("placement {} is adopted", generation));
        }
    }

    @Override
    public void close() {
        thread.shutdownNow();
        sources.close();
    }
}
