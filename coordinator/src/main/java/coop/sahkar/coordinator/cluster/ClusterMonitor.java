package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.raft.RaftMembers;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.Cluster;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.coordinator.state.rules.SafeDefaults;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the coordinator records in the replicated state up to date. Every coordinator announces
 * itself; the leader also removes the records of former voters, and raises the feature level once
 * all members support a higher one. It reconciles periodically, so interrupted work is finished on
 * the next tick. Confined to one thread.
 */
public final class ClusterMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterMonitor.class);

    /** Rounds of commands with which a sole coordinator raises its level; each makes progress. */
    private static final int MAX_UPGRADE_ROUNDS = 2 * FeatureLevel.SUPPORTED;

    private static final int TICK_MILLIS = 500;
    private static final int CLOSE_TIMEOUT_MILLIS = 1_000;

    private final String id;
    private final RatisLog log;
    private final Consumer<Boolean> onAloneChanged;
    private final CompletableFuture<String> removed = new CompletableFuture<>();
    private final PeriodicTask loop;
    private final RemovalMonitor removal;
    private volatile @Nullable CoordinatorRecord self;
    private volatile boolean explicitAddress;
    private boolean warned;
    private boolean warnedOfLevel;
    private @Nullable Boolean wasAlone;
    private boolean wasMember;

    /**
     * Creates the monitor without starting it.
     *
     * @param onAloneChanged notified whenever this coordinator becomes or ceases to be the only
     *     member
     */
    public ClusterMonitor(
            String id,
            RatisLog log,
            Path directory,
            Transport transport,
            Consumer<Boolean> onAloneChanged,
            Time time) {
        this.id = id;
        this.log = log;
        this.onAloneChanged = onAloneChanged;
        this.loop = new PeriodicTask("sahkar-cluster", time);
        this.removal =
                new RemovalMonitor(
                        id, log.members().view().groupId(), directory, log::state, transport, time);
        var _ = log.removed().thenRun(this::onRemoved);
    }

    public void start() {
        loop.start(this::tick, TICK_MILLIS);
        var _ = removal.watchForRecovery().thenAccept(removed::complete);
    }

    /**
     * Sets the record that this coordinator announces.
     *
     * @param explicitAddress whether the operator explicitly chose this address for advertising
     */
    public void announce(CoordinatorRecord record, boolean explicitAddress) {
        this.explicitAddress = explicitAddress;
        self = record;
        loop.execute(this::tick);
    }

    /**
     * Returns a future that completes with a message when this coordinator loses its membership.
     */
    public CompletableFuture<String> removed() {
        return removed.copy();
    }

    private void tick() {
        RaftMembers.View view = log.members().view();
        Set<String> members = memberIds(view);
        trackMembership(members);
        if (members.contains(id) && !view.leaderId().isEmpty()) {
            for (Command command : pendingCommands(members)) {
                var _ = propose(log, command);
            }
            warnIfBelowBaseline();
        }
    }

    /**
     * Raises the level of a sole coordinator that is below the baseline, so that it serves from its
     * start. Its address follows with {@link #announce}. Blocks.
     */
    public static void raiseLevelIfAlone(String id, String ticketKeyId, RatisLog log) {
        Set<String> members = memberIds(log.members().view());
        if (!members.equals(Set.of(id)) || !BaselineLog.isBelowBaseline(log.state())) {
            return;
        }
        CoordinatorRecord stored = log.state().cluster().coordinators().get(id);
        String gateway = stored == null ? "" : stored.gateway();
        CoordinatorRecord record =
                new CoordinatorRecord(id, gateway, FeatureLevel.SUPPORTED, ticketKeyId);
        List<Command> commands =
                List.of(new AnnounceCoordinator(withStoredSettings(record, stored)));
        for (int round = 0; round < MAX_UPGRADE_ROUNDS && !commands.isEmpty(); round++) {
            for (Command command : commands) {
                if (!propose(log, command)) {
                    return;
                }
            }
            commands = leaderCommands(log.state(), members);
        }
    }

    private static Set<String> memberIds(RaftMembers.View view) {
        return view.members().stream()
                .map(RaftMembers.Member::id)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Returns whether the command was accepted. */
    private static boolean propose(RatisLog log, Command command) {
        List<Command.Setting> changes =
                command instanceof RaiseLevel(int level)
                        ? SafeDefaults.changes(log.state(), level)
                        : List.of();
        Optional<Refusal> refusal = log.propose(command);
        refusal.ifPresentOrElse(
                cause -> LOG.warn("{} was refused: {}", command, cause.message()),
                () -> logSafeDefaults(changes));
        return refusal.isEmpty();
    }

    private void warnIfBelowBaseline() {
        if (!warnedOfLevel && self != null) {
            warnedOfLevel = true;
            BaselineLog.belowBaseline(log.state())
                    .ifPresent(reason ->
                            LOG.warn("This coordinator is not ready, because {}.", reason));
        }
    }

    /** An older member may drop new settings from an entry, and so reach another state. */
    private static CoordinatorRecord withStoredSettings(
            CoordinatorRecord own, @Nullable CoordinatorRecord stored) {
        return new CoordinatorRecord(
                own.id(),
                own.gateway(),
                own.supportedLevel(),
                own.ticketKeyId(),
                stored == null ? new TreeMap<>() : stored.settings());
    }

    private static void logSafeDefaults(List<Command.Setting> changes) {
        if (!changes.isEmpty()) {
            LOG.warn(
                    "the upgrade set {}, as in a new pool; 'sahkar policy set' changes that",
                    changes.stream()
                            .map(setting -> setting.name() + "=" + setting.value())
                            .collect(Collectors.joining(" and ")));
        }
    }

    private void onRemoved() {
        removed.complete("coordinator %s was removed from the pool".formatted(id));
    }

    private void trackMembership(Set<String> members) {
        boolean member = members.contains(id);
        if (wasMember && !member && !members.isEmpty()) {
            onRemoved();
        }
        wasMember = wasMember || member;
        Boolean isAlone = members.equals(Set.of(id));
        if (member && !isAlone.equals(wasAlone)) {
            wasAlone = isAlone;
            onAloneChanged.accept(isAlone);
        }
    }

    private List<Command> pendingCommands(Set<String> members) {
        List<Command> commands = new ArrayList<>();
        PoolState state = log.state();
        CoordinatorRecord stored = state.cluster().coordinators().get(id);
        CoordinatorRecord record = self;
        if (record != null && BaselineLog.isBelowBaseline(state)) {
            record = withStoredSettings(record, stored);
        }
        if (record != null) {
            CoordinatorRecord announced =
                    explicitAddress || members.size() == 1
                            ? record
                            : recordToAnnounce(record, stored);
            warnIfUnreachable(record, announced);
            if (!announced.equals(stored)) {
                commands.add(new AnnounceCoordinator(announced));
            }
        }
        return commands.isEmpty() && log.isLeader() ? leaderCommands(state, members) : commands;
    }

    /** Returns the commands that forget former members, or else the one that raises the level. */
    private static List<Command> leaderCommands(PoolState state, Set<String> members) {
        Cluster cluster = state.cluster();
        List<Command> commands =
                cluster.coordinators().values().stream()
                        .filter(known -> !members.contains(known.id()))
                        .flatMap(former -> forget(state, former, members).stream())
                        .toList();
        boolean allAnnounced = cluster.coordinators().keySet().containsAll(members);
        return allAnnounced && commands.isEmpty() && cluster.commonLevel() > cluster.level()
                ? List.of(new RaiseLevel(cluster.commonLevel()))
                : commands;
    }

    /**
     * Returns the next step in forgetting a former member. Forgetting adds an entry, which a full
     * public record refuses until the level is raised, and the former member would hold the level
     * back. So if all members are upgraded, it is first announced as upgraded too.
     */
    public static Optional<Command> forget(
            PoolState state, CoordinatorRecord former, Set<String> members) {
        boolean upgraded =
                members.stream()
                        .map(member -> state.cluster().coordinators().get(member))
                        .allMatch(member ->
                                member != null && member.supportedLevel() >= FeatureLevel.BASELINE);
        if (!upgraded || !RecordRules.isNearlyFull(state)) {
            return Optional.of(new ForgetCoordinator(former.id()));
        }
        return former.supportedLevel() >= FeatureLevel.BASELINE
                ? Optional.empty()
                : Optional.of(
                        new AnnounceCoordinator(
                                new CoordinatorRecord(
                                        former.id(),
                                        former.gateway(),
                                        FeatureLevel.BASELINE,
                                        former.ticketKeyId())));
    }

    /**
     * Returns the record to announce; a loopback address does not replace a routable one.
     *
     * @param stored the previously announced record; null if there is none
     */
    static CoordinatorRecord recordToAnnounce(
            CoordinatorRecord own, @Nullable CoordinatorRecord stored) {
        if (stored == null
                || AddressScope.ofEndpoint(own.gateway()) != AddressScope.MACHINE
                || AddressScope.ofEndpoint(stored.gateway()) == AddressScope.MACHINE) {
            return own;
        }
        return new CoordinatorRecord(
                own.id(),
                stored.gateway(),
                own.supportedLevel(),
                own.ticketKeyId(),
                own.settings());
    }

    private void warnIfUnreachable(CoordinatorRecord own, CoordinatorRecord announced) {
        if (!warned && !own.equals(announced)) {
            warned = true;
            LOG.warn(
                    "other machines know this coordinator at {} and cannot reach it at {}: start it with --listen {}",
                    announced.gateway(),
                    own.gateway(),
                    announced.gateway());
        }
    }

    /** Stops the monitor, letting a proposal in progress finish. */
    @Override
    public void close() {
        removal.close();
        loop.finish(CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
}
