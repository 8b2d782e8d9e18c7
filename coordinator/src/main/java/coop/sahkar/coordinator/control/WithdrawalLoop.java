package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes a model from the pool once its notice period has passed and its running generations have
 * finished or timed out. Runs while this coordinator is the leader.
 */
public final class WithdrawalLoop implements AutoCloseable {
    /** How long running generations may continue after a model's withdrawal time. */
    static final long DRAIN_TIMEOUT_MILLIS = 10 * 60_000;

    private static final Logger LOG = LoggerFactory.getLogger(WithdrawalLoop.class);

    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LongSupplier unixMillis;
    private final LeaderLoop loop;

    /**
     * Creates the loop without starting it.
     *
     * @param unixMillis the clock for withdrawal times
     */
    public WithdrawalLoop(
            ReplicatedLog log, Liveness liveness, LongSupplier unixMillis, Time time) {
        this.log = log;
        this.liveness = liveness;
        this.unixMillis = unixMillis;
        this.loop = new LeaderLoop(log, "withdrawals", this::withdraw, time);
    }

    public void start() {
        loop.start();
    }

    private void withdraw() {
        for (String id : dueModels(log.state(), this::hasSessions, unixMillis.getAsLong())) {
            log.propose(new WithdrawModel(id))
                    .ifPresent(refusal -> LOG.warn("{}", refusal.message()));
        }
    }

    /** Returns whether any worker reports open sessions of the model. */
    private boolean hasSessions(String modelId) {
        return liveness.holders(modelId).values().stream()
                .flatMap(worker -> worker.shards().stream())
                .anyMatch(shard -> shard.modelId().equals(modelId) && shard.sessions() > 0);
    }

    /**
     * Returns the ids of the models to remove now. A vote always sets the full notice period, which
     * a model that has never run does not need.
     */
    static List<String> dueModels(PoolState state, Predicate<String> hasSessions, long nowMillis) {
        return state.models().values().stream()
                .filter(model ->
                        model.isWithdrawn(nowMillis)
                                || (model.withdrawnAtMillis() != 0
                                        && model.phase().isIncomplete()
                                        && state.membersGovern()))
                .filter(model ->
                        nowMillis - model.withdrawnAtMillis() >= DRAIN_TIMEOUT_MILLIS
                                || !hasSessions.test(model.id()))
                .map(ModelRecord::id)
                .toList();
    }

    @Override
    public void close() {
        loop.close();
    }
}
