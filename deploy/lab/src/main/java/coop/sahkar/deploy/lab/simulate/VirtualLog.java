package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.coordinator.state.rules.Outcome;
import coop.sahkar.coordinator.state.rules.Transition;
import coop.sahkar.deploy.lab.common.EventScheduler;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/**
 * A model of the coordinators' Raft log. {@link Transition} applies commands immediately on the
 * leader and with a lag on followers. The consensus protocol itself is not simulated, but its
 * effects are: it needs a majority, elections take time, and an isolated leader believes for a
 * while that it still leads.
 */
final class VirtualLog {
    private static final long STEP_DOWN_MILLIS = 1500;
    private static final int LAG_MILLIS = 150;

    private final EventScheduler scheduler;
    private final SeededRandom random;
    private final Trace trace;
    private final Invariants invariants;
    private final boolean replay;

    /**
     * A separate random stream for usage commands, so that they do not perturb the rest of the run.
     */
    private final SeededRandom usageRandom;

    private final List<Replica> replicas = new ArrayList<>();
    private final Deque<Entry> entries = new ArrayDeque<>();
    private long firstIndex;
    private PoolState committed = PoolState.EMPTY;
    private int leader = -1;
    private boolean electing;

    private record Entry(LoggedCommand command, PoolState after) {}

    /**
     * Creates an empty log.
     *
     * @param usageRandom the random stream for usage commands
     * @param replay whether every replica applies each command itself and must reach the same state
     */
    VirtualLog(
            EventScheduler scheduler,
            SeededRandom random,
            SeededRandom usageRandom,
            Trace trace,
            Invariants invariants,
            boolean replay) {
        this.scheduler = scheduler;
        this.random = random;
        this.usageRandom = usageRandom;
        this.trace = trace;
        this.invariants = invariants;
        this.replay = replay;
    }

    Replica replica(String id) {
        Replica replica = new Replica(id, replicas.size());
        replicas.add(replica);
        return replica;
    }

    /** The latest committed state. */
    PoolState committed() {
        return committed;
    }

    /** Schedules an election unless the leader reaches a majority. */
    void checkLeadership() {
        if (leader >= 0 && !replicas.get(leader).reachesMajority()) {
            Replica old = replicas.get(leader);
            leader = -1;
            scheduler.after(old.up ? random.between(1, STEP_DOWN_MILLIS) : 0, () -> stepDown(old));
        }
        if (leader < 0 && !electing) {
            electing = true;
            scheduler.after(random.between(400, 2500), this::elect);
        }
    }

    private void stepDown(Replica old) {
        if (leader != old.index) {
            old.leads = false;
        }
    }

    private void elect() {
        electing = false;
        List<Replica> candidates = replicas.stream().filter(Replica::reachesMajority).toList();
        if (leader >= 0 || candidates.isEmpty()) {
            return;
        }
        Replica elected = random.pick(candidates);
        leader = elected.index;
        elected.catchUp(lastIndex());
        elected.leads = true;
        trace.log(elected.id, "leads");
    }

    private long lastIndex() {
        return firstIndex + entries.size();
    }

    private SeededRandom randomFor(Command command) {
        return command instanceof Command.PostUsage ? usageRandom : random;
    }

    private Optional<Refusal> append(Command command) {
        SeededRandom source = randomFor(command);
        LoggedCommand logged =
                new LoggedCommand(new CommandId(source.nextLong(), source.nextLong()), command);
        PoolState before = committed;
        Outcome outcome = Transition.apply(before, logged);
        committed = outcome.state();
        invariants.checkApplied(before, command, outcome);
        if (source.happens(0.05)) {
            invariants.checkIdempotent(committed, outcome, Transition.apply(committed, logged));
        }
        entries.addLast(new Entry(logged, committed));
        return Optional.ofNullable(outcome.refusal());
    }

    private void replicate(SeededRandom source) {
        long index = lastIndex();
        for (Replica replica : replicas) {
            if (replica.reachesMajority() && replica.applied < index) {
                scheduler.after(source.between(1, LAG_MILLIS), () -> replica.receiveUpTo(index));
            }
        }
        long oldest = replicas.stream().mapToLong(r -> r.applied).min().orElse(index);
        while (firstIndex < oldest) {
            entries.removeFirst();
            firstIndex++;
        }
    }

    /** One coordinator's replica. */
    final class Replica implements ReplicatedLog {
        private final String id;
        private final int index;
        private final List<Runnable> listeners = new ArrayList<>();
        private PoolState state = PoolState.EMPTY;
        private long applied;
        private boolean up;
        private boolean isolated;
        private boolean leads;

        private Replica(String id, int index) {
            this.id = id;
            this.index = index;
        }

        /** Starts from the state on disk. */
        void start() {
            if (replay) {
                PoolState read = snapshotRoundTrip(state);
                invariants.checkSnapshotRoundTrip(state, read);
                state = read;
            }
            listeners.clear();
            up = true;
            long targetIndex = lastIndex();
            scheduler.after(random.between(1, LAG_MILLIS), () -> receiveUpTo(targetIndex));
            checkLeadership();
        }

        void stop() {
            up = false;
            checkLeadership();
        }

        /** Disconnects this replica from the other coordinators, or reconnects it. */
        void setIsolated(boolean value) {
            isolated = value;
            long targetIndex = lastIndex();
            if (!value) {
                scheduler.after(random.between(1, LAG_MILLIS), () -> receiveUpTo(targetIndex));
            }
            checkLeadership();
        }

        boolean reachesMajority() {
            long connected = replicas.stream().filter(r -> r.up && !r.isolated).count();
            boolean alone = isolated && replicas.size() > 1;
            return up && !alone && connected * 2 > replicas.size();
        }

        private void receiveUpTo(long untilIndex) {
            if (up && (!isolated || replicas.size() == 1)) {
                catchUp(untilIndex);
            }
        }

        private void catchUp(long untilIndex) {
            if (applied >= untilIndex) {
                return;
            }
            int skip = (int) (applied - firstIndex);
            int offset = 0;
            for (Entry entry : entries) {
                if (offset >= skip && firstIndex + offset < untilIndex) {
                    PoolState after =
                            replay
                                    ? Transition.apply(state, entry.command()).state()
                                    : entry.after();
                    invariants.checkReplicaState(id, entry.after(), after);
                    state = after;
                }
                offset++;
            }
            applied = untilIndex;
            List.copyOf(listeners).forEach(Runnable::run);
        }

        @Override
        public PoolState state() {
            return state;
        }

        @Override
        public PoolState latest() {
            requireLeader();
            catchUp(lastIndex());
            return state;
        }

        @Override
        public long ageMillis() {
            return 0;
        }

        private void requireLeader() {
            if (leader < 0 || !reachesMajority()) {
                throw new LogUnavailableException(id + " cannot reach a leader");
            }
        }

        @Override
        public Optional<Refusal> propose(Command command) {
            requireLeader();
            Optional<Refusal> refusal = append(command);
            replicas.get(leader).catchUp(lastIndex());
            catchUp(lastIndex());
            replicate(randomFor(command));
            return refusal;
        }

        @Override
        public boolean isLeader() {
            return leads;
        }

        @Override
        public String leaderId() {
            return leader < 0 ? "" : replicas.get(leader).id;
        }

        @Override
        public void onChange(Runnable listener) {
            listeners.add(listener);
        }
    }

    private static PoolState snapshotRoundTrip(PoolState state) {
        try {
            return SnapshotCodec.read(new ByteArrayInputStream(SnapshotCodec.write(state)));
        } catch (IOException e) {
            throw new UncheckedIOException("reading memory cannot fail", e);
        }
    }
}
