package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.AppliedCommand;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.DashboardState.WorkerState;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.RecordEvents;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.proto.Sha256;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/** State transitions for the dashboard's events, histories and pseudonym key. Pure. */
public final class DashboardRules {
    /** The same change on at least this many workers at once is reported as a single event. */
    private static final int GROUP_THRESHOLD = 5;

    private DashboardRules() {}

    /**
     * Derives the pseudonym key once, when the pool reaches {@link FeatureLevel#DASHBOARD}. Its
     * entropy comes from the ids of the preceding commands, which are random and known only to
     * coordinators. There is always one, since a coordinator announces its level before the pool's
     * can rise.
     */
    static PoolState onLevelRaised(PoolState state) {
        if (state.cluster().level() < FeatureLevel.DASHBOARD
                || state.dashboard().pseudonymKey().bytes().length > 0) {
            return state;
        }
        ByteBuffer ids = ByteBuffer.allocate(state.recent().size() * 2 * Long.BYTES);
        for (AppliedCommand applied : state.recent()) {
            ids.putLong(applied.id().high()).putLong(applied.id().low());
        }
        Encoded key = new Encoded(Sha256.newDigest().digest(ids.array()));
        return StateChange.withDashboard(state, state.dashboard().withPseudonymKey(key));
    }

    static RuleResult record(PoolState state, RecordEvents command) {
        return RuleResult.accept(
                StateChange.withDashboard(
                        state,
                        record(countTime(state, command), command, state.workers().keySet())));
    }

    /** Counts the time of the workers that change, and of all that are online if that is due. */
    private static DashboardState countTime(PoolState state, RecordEvents command) {
        DashboardState dashboard = state.dashboard();
        if (state.cluster().level() < FeatureLevel.DONORS) {
            return dashboard;
        }
        long now = command.atMillis();
        boolean due = dashboard.isCountDue(now);
        SortedMap<String, MachineHistory> histories = new TreeMap<>(dashboard.histories());
        for (String id : state.workers().keySet()) {
            boolean online = dashboard.worker(id).isOnline();
            if ((due && online) || command.workers().containsKey(id)) {
                histories.put(
                        id,
                        histories
                                .getOrDefault(id, MachineHistory.startingAt(now))
                                .countUntil(now, online));
            }
        }
        histories.keySet().retainAll(state.workers().keySet());
        return dashboard.withHistories(histories);
    }

    /** Adds a batch to the pool's totals and to its workers' histories. */
    static DashboardState countUsage(PoolState state, UsageBatch batch) {
        DashboardState dashboard = state.dashboard().plus(batch.activity());
        if (state.cluster().level() < FeatureLevel.DONORS) {
            return dashboard;
        }
        long now = batch.atMillis();
        SortedMap<String, MachineHistory> histories = new TreeMap<>(dashboard.histories());
        batch.completionTokens()
                .forEach((id, tokens) -> {
                    if (state.workers().containsKey(id)) {
                        histories.put(
                                id,
                                histories
                                        .getOrDefault(id, MachineHistory.startingAt(now))
                                        .plusTokens(tokens, now));
                    }
                });
        return dashboard.withHistories(histories);
    }

    /**
     * Adds events. A worker's unchanged state adds none, so two leaders may report the same change.
     *
     * @param registered the ids of the pool's workers; the states of all others are deleted
     */
    public static DashboardState record(
            DashboardState dashboard, RecordEvents command, Set<String> registered) {
        long now = command.atMillis();
        SortedMap<String, WorkerState> workers = new TreeMap<>(dashboard.workers());
        SortedMap<PoolEvent.Type, List<String>> changes = new TreeMap<>();
        command.workers()
                .forEach((id, type) -> {
                    WorkerState previous = dashboard.worker(id);
                    if (previous.lastEvent() != type) {
                        // A leaving worker keeps the time at which it came online.
                        long since = type == PoolEvent.Type.LEAVING ? previous.sinceMillis() : now;
                        workers.put(id, new WorkerState(type, since));
                        changes.computeIfAbsent(type, _ -> new ArrayList<>()).add(id);
                    }
                });
        workers.keySet().retainAll(registered);
        List<PoolEvent> events = new ArrayList<>(dashboard.events());
        changes.forEach((type, ids) -> {
            if (ids.size() >= GROUP_THRESHOLD) {
                events.addFirst(new PoolEvent(now, type, List.of(), ids.size()));
            } else {
                ids.forEach(id -> events.addFirst(new PoolEvent(now, type, List.of(id), 1)));
            }
        });
        command.repairs().forEach(events::addFirst);
        return new DashboardState(
                dashboard.pseudonymKey(),
                dashboard.activity(),
                events.stream().limit(DashboardState.MAX_EVENTS).toList(),
                workers,
                dashboard.histories());
    }
}
