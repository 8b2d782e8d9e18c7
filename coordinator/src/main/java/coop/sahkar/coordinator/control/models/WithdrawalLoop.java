package coop.sahkar.coordinator.control.models;

import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.RemovedModels;
import coop.sahkar.governance.record.MissingSegmentException;
import coop.sahkar.governance.record.RecordReader;
import coop.sahkar.proto.time.Time;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes a model from the pool once its notice period has passed and its running generations have
 * finished or timed out. It then tells the workers to delete its files. Runs while this coordinator
 * is the leader.
 */
public final class WithdrawalLoop implements AutoCloseable {
    /** How long running generations may continue after a model's withdrawal time. */
    static final long DRAIN_TIMEOUT_MILLIS = 10 * 60_000;

    /** A new leader looks this far back in the public record, for workers that were offline. */
    private static final int MAX_RECORD_ENTRIES = 100_000;

    private static final Logger LOG = LoggerFactory.getLogger(WithdrawalLoop.class);

    private final ReplicatedLog log;
    private final Liveness liveness;
    private final LongSupplier unixMillis;
    private final LeaderLoop loop;
    private final RemovedModels removals = new RemovedModels();
    private final Consumer<Set<String>> onRemoved;
    private int readEntries;

    /**
     * Creates the loop without starting it.
     *
     * @param unixMillis the clock for withdrawal times
     * @param onRemoved receives the ids of all removed models
     */
    public WithdrawalLoop(
            ReplicatedLog log,
            Liveness liveness,
            LongSupplier unixMillis,
            Consumer<Set<String>> onRemoved,
            Time time) {
        this.onRemoved = onRemoved;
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
        RecordReader record = new RecordReader(log.state().governance().record(), log.segments());
        readEntries = Math.max(readEntries, record.size() - MAX_RECORD_ENTRIES);
        try {
            for (; readEntries < record.size(); readEntries++) {
                removals.accept(record.entry(readEntries));
            }
            onRemoved.accept(removals.ids());
        } catch (MissingSegmentException e) {
            LOG.debug("no files are deleted until the public record is complete", e);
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
