package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.Command;
import coop.sahkar.coordinator.state.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.Command.RaiseLevel;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.proto.time.Time;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sees to it that what the replicated state says of coordinators is so: this one announces itself;
 * the leader forgets those that vote no more, and raises the feature level when all know a higher
 * one. Looks again and again, so whatever was interrupted is done the next time. One thread owns
 * it.
 */
public final class ClusterMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterMonitor.class);
    private static final int LOOK_MILLIS = 500;
    private static final int CLOSE_MILLIS = 1_000;

    private final String id;
    private final RatisLog log;
    private final Consumer<Boolean> alone;
    private final CompletableFuture<String> removed = new CompletableFuture<>();
    private final ScheduledExecutorService thread;
    private volatile @Nullable CoordinatorRecord self;
    private volatile boolean asked;
    private boolean warned;
    private @Nullable Boolean wasAlone;
    private boolean wasMember;

    /**
     * @param alone is told whether this coordinator is the only member, whenever that changes
     */
    public ClusterMonitor(String id, RatisLog log, Consumer<Boolean> alone, Time time) {
        this.id = id;
        this.log = log;
        this.alone = alone;
        this.thread = time.newScheduler("sahkar-cluster");
        var _ = log.dismissed().thenRun(this::noteRemoved);
    }

    /** Begins to look. */
    public void start() {
        var _ =
                thread.scheduleWithFixedDelay(
                        this::look, LOOK_MILLIS, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /**
     * What this coordinator says of itself from now on.
     *
     * @param asked whether its operator wants others to be told just this address
     */
    public void announce(CoordinatorRecord record, boolean asked) {
        this.asked = asked;
        self = record;
        thread.execute(this::look);
    }

    /** Done, with a sentence, when this coordinator was a member and is none any more. */
    public CompletableFuture<String> removed() {
        return removed.copy();
    }

    private void look() {
        try {
            RaftMembers.View view = log.members().view();
            Set<String> members =
                    view.members().stream()
                            .map(RaftMembers.Member::id)
                            .collect(Collectors.toCollection(TreeSet::new));
            noteMembers(members);
            if (members.contains(id) && !view.leaderId().isEmpty()) {
                for (Command due : due(members)) {
                    log.propose(due)
                            .ifPresent(no -> LOG.warn("{} was refused: {}", due, no.message()));
                }
            }
        } catch (LogUnavailableException e) {
            LOG.debug("the coordinators cannot be looked after now", e);
        } catch (RuntimeException e) {
            LOG.error("looking after the coordinators failed and will be tried again", e);
        }
    }

    private void noteRemoved() {
        removed.complete("coordinator %s was removed from the pool".formatted(id));
    }

    private void noteMembers(Set<String> members) {
        boolean member = members.contains(id);
        if (wasMember && !member && !members.isEmpty()) {
            noteRemoved();
        }
        wasMember = wasMember || member;
        Boolean now = members.equals(Set.of(id));
        if (member && !now.equals(wasAlone)) {
            wasAlone = now;
            alone.accept(now);
        }
    }

    private List<Command> due(Set<String> members) {
        List<Command> due = new ArrayList<>();
        Cluster cluster = log.state().cluster();
        CoordinatorRecord record = self;
        CoordinatorRecord known = cluster.coordinators().get(id);
        if (record != null) {
            CoordinatorRecord told = asked || members.size() == 1 ? record : told(record, known);
            warn(record, told);
            if (!told.equals(known)) {
                due.add(new AnnounceCoordinator(told));
            }
        }
        if (log.leads()) {
            cluster.coordinators().keySet().stream()
                    .filter(one -> !members.contains(one))
                    .forEach(gone -> due.add(new ForgetCoordinator(gone)));
            boolean allSaid = cluster.coordinators().keySet().containsAll(members);
            if (allSaid && due.isEmpty() && cluster.knownByAll() > cluster.level()) {
                due.add(new RaiseLevel(cluster.knownByAll()));
            }
        }
        return due;
    }

    /**
     * What others are told: not that it is reached where each of them finds only itself, if they
     * know a better address.
     *
     * @param known what they were told before; null for nothing
     */
    static CoordinatorRecord told(CoordinatorRecord own, @Nullable CoordinatorRecord known) {
        if (known == null
                || !LoopbackAddresses.is(own.gateway())
                || LoopbackAddresses.is(known.gateway())) {
            return own;
        }
        return new CoordinatorRecord(
                own.id(), known.gateway(), own.knowsLevel(), own.ticketKeyId());
    }

    private void warn(CoordinatorRecord own, CoordinatorRecord told) {
        if (!warned && !own.equals(told)) {
            warned = true;
            LOG.warn(
                    "other machines know this coordinator at {} and cannot reach it at {}: start it with --listen {}",
                    told.gateway(),
                    own.gateway(),
                    told.gateway());
        }
    }

    /** Lets a proposal that is under way come to its end. */
    @Override
    public void close() {
        thread.shutdown();
        try {
            if (!thread.awaitTermination(CLOSE_MILLIS, TimeUnit.MILLISECONDS)) {
                thread.shutdownNow();
            }
        } catch (InterruptedException e) {
            thread.shutdownNow();
            Thread.currentThread().interrupt();
        }
    }
}
