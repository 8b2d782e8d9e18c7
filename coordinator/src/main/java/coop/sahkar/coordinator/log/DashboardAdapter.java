package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.DashboardState.WorkerState;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.command.Command.RecordEvents;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.ActivityHistory.Bucket;
import coop.sahkar.proto.v1.ActivityEntry;
import coop.sahkar.proto.v1.DashboardEntry;
import coop.sahkar.proto.v1.EventsEntry;
import coop.sahkar.proto.v1.MachineHistoryEntry;
import coop.sahkar.proto.v1.PoolEventEntry;
import coop.sahkar.proto.v1.WorkerStateEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** Converts the dashboard's parts of log entries and snapshots to and from protobuf. */
final class DashboardAdapter {
    private DashboardAdapter() {}

    static DashboardEntry write(DashboardState dashboard) {
        DashboardEntry.Builder entry =
                DashboardEntry.newBuilder()
                        .setPseudonymKey(ByteString.copyFrom(dashboard.pseudonymKey().bytes()))
                        .addAllActivity(write(dashboard.activity()));
        dashboard.events().forEach(event -> entry.addEvents(write(event)));
        dashboard
                .workers()
                .forEach((id, state) ->
                        entry.addWorkers(
                                write(id, state.lastEvent()).setSinceMillis(state.sinceMillis())));
        dashboard.histories().forEach((id, history) -> entry.addHistories(write(id, history)));
        return entry.build();
    }

    private static MachineHistoryEntry write(String workerId, MachineHistory history) {
        MachineHistoryEntry.Builder entry =
                MachineHistoryEntry.newBuilder()
                        .setWorker(workerId)
                        .setSinceMillis(history.sinceMillis())
                        .setCountedAtMillis(history.countedAtMillis());
        history.days()
                .forEach(day ->
                        entry.addDays(day.number())
                                .addTokens(day.tokens())
                                .addOnlineMillis(day.onlineMillis()));
        return entry.build();
    }

    static EventsEntry write(RecordEvents command) {
        EventsEntry.Builder entry = EventsEntry.newBuilder().setAtMillis(command.atMillis());
        command.workers().forEach((id, type) -> entry.addWorkers(write(id, type)));
        command.repairs().forEach(event -> entry.addRepairs(write(event)));
        return entry.build();
    }

    static List<ActivityEntry> write(ActivityHistory activity) {
        List<ActivityEntry> entries = new ArrayList<>();
        activity.minutes()
                .forEach((minute, bucket) ->
                        entries.add(
                                ActivityEntry.newBuilder()
                                        .setMinute(minute)
                                        .setRequests(bucket.requests())
                                        .setTokens(bucket.tokens())
                                        .setWaiting(bucket.waiting())
                                        .build()));
        return entries;
    }

    private static WorkerStateEntry.Builder write(String workerId, PoolEvent.Type lastEvent) {
        return WorkerStateEntry.newBuilder().setWorker(workerId).setLastEvent(lastEvent.name());
    }

    private static PoolEventEntry write(PoolEvent event) {
        return PoolEventEntry.newBuilder()
                .setAtMillis(event.atMillis())
                .setType(event.type().name())
                .addAllWorkers(event.workers())
                .setCount(event.count())
                .build();
    }

    static DashboardState read(DashboardEntry entry) {
        SortedMap<String, WorkerState> workers = new TreeMap<>();
        for (WorkerStateEntry worker : entry.getWorkersList()) {
            PoolEvent.Type lastEvent = PoolEvent.Type.valueOf(worker.getLastEvent());
            workers.put(worker.getWorker(), new WorkerState(lastEvent, worker.getSinceMillis()));
        }
        SortedMap<String, MachineHistory> histories = new TreeMap<>();
        entry.getHistoriesList().forEach(one -> histories.put(one.getWorker(), read(one)));
        return new DashboardState(
                new Encoded(entry.getPseudonymKey().toByteArray()),
                read(entry.getActivityList()),
                entry.getEventsList().stream().map(DashboardAdapter::read).toList(),
                workers,
                histories);
    }

    private static MachineHistory read(MachineHistoryEntry entry) {
        int days = entry.getDaysCount();
        if (entry.getTokensCount() != days || entry.getOnlineMillisCount() != days) {
            throw new IllegalArgumentException("a machine's history has lists of unequal length");
        }
        return new MachineHistory(
                entry.getSinceMillis(),
                entry.getCountedAtMillis(),
                IntStream.range(0, days)
                        .mapToObj(i ->
                                new MachineHistory.Day(
                                        entry.getDays(i),
                                        entry.getTokens(i),
                                        entry.getOnlineMillis(i)))
                        .toList());
    }

    static RecordEvents read(EventsEntry entry) {
        SortedMap<String, PoolEvent.Type> workers = new TreeMap<>();
        for (WorkerStateEntry worker : entry.getWorkersList()) {
            workers.put(worker.getWorker(), PoolEvent.Type.valueOf(worker.getLastEvent()));
        }
        return new RecordEvents(
                entry.getAtMillis(),
                workers,
                entry.getRepairsList().stream().map(DashboardAdapter::read).toList());
    }

    static ActivityHistory read(List<ActivityEntry> entries) {
        SortedMap<Long, Bucket> minutes = new TreeMap<>();
        for (ActivityEntry entry : entries) {
            minutes.put(
                    entry.getMinute(),
                    new Bucket(entry.getRequests(), entry.getTokens(), entry.getWaiting()));
        }
        return new ActivityHistory(minutes);
    }

    private static PoolEvent read(PoolEventEntry entry) {
        return new PoolEvent(
                entry.getAtMillis(),
                PoolEvent.Type.valueOf(entry.getType()),
                entry.getWorkersList(),
                entry.getCount());
    }
}
