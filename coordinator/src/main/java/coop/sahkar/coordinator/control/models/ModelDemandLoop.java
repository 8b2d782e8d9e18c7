package coop.sahkar.coordinator.control.models;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ModelReasoning;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.OnDemandRoutes;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Inheritance;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.time.Time;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes this coordinator's {@link ModelDemand} to the log. On the leader, it also completes the
 * publication of each model that workers have begun to serve.
 */
public final class ModelDemandLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ModelDemandLoop.class);

    private final ReplicatedLog log;
    private final OnDemandRoutes routes;
    private final Liveness liveness;
    private final Time time;
    private final ModelDemand demand;
    private final PeriodicTask loop;
    private final AtomicBoolean wakeUpPending = new AtomicBoolean();

    public ModelDemandLoop(ReplicatedLog log, OnDemandRoutes routes, Liveness liveness, Time time) {
        this.log = log;
        this.routes = routes;
        this.liveness = liveness;
        this.time = time;
        this.demand = new ModelDemand(time::unixMillis);
        this.loop = new PeriodicTask("model-demand", time);
    }

    public ModelDemand demand() {
        return demand;
    }

    public void start() {
        demand.onFirstWait(this::wakeUp);
        long millis = ModelDemand.MIN_INTERVAL_MILLIS;
        loop.start(this::tick, millis);
    }

    private void wakeUp() {
        try {
            if (wakeUpPending.compareAndSet(false, true)) {
                loop.execute(this::tick);
            }
        } catch (RejectedExecutionException _) {
            LOG.debug("not loading a model: the coordinator is shutting down");
        }
    }

    private void tick() {
        wakeUpPending.set(false);
        demand.due(log.state(), this::isOnlyOnEngines)
                .forEach(command -> {
                    var _ = log.propose(command);
                });
        for (ModelRecord model : log.state().models().values()) {
            if (!log.isLeader()) {
                return;
            }
            // Read first: the report that makes a model served also has its reasoning.
            boolean completes = model.phase().isIncomplete() && routes.isServed(model);
            storeReasoning(model);
            if (completes) {
                for (Command change : Inheritance.draftChanges(log.state(), model)) {
                    log.propose(change).ifPresent(refusal -> LOG.warn("{}", refusal.message()));
                }
                var _ = log.propose(new CompletePublication(model.id(), time.unixMillis()));
            }
        }
    }

    private boolean isOnlyOnEngines(ModelRecord model) {
        Collection<WorkerPresence> holders = liveness.holders(model.id()).values();
        return !holders.isEmpty()
                && holders.stream().allMatch(worker -> worker.engine(model.id()).isPresent());
    }

    private void storeReasoning(ModelRecord model) {
        Map<String, String> changes =
                ModelReasoning.changes(
                        model,
                        liveness.holders(model.id()).values(),
                        liveness.standings(log.state()));
        if (!changes.isEmpty()) {
            log.propose(new Command.ChangeDefaults(model.id(), ModelDefaults.join(changes)))
                    .ifPresent(refusal -> LOG.warn("{}", refusal.message()));
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
