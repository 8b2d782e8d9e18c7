package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.DashboardState.WorkerState;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.command.Command.RecordEvents;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.ledger.ActivityHistory.Bucket;
import coop.sahkar.proto.v1.ActivityEntry;
import coop.sahkar.proto.v1.DashboardEntry;
import coop.sahkar.proto.v1.EventsEntry;
import coop.sahkar.proto.v1.PoolEventEntry;
import coop.sahkar.proto.v1.WorkerStateEntry;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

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
        return new DashboardState(
                new Encoded(entry.getPseudonymKey().toByteArray()),
                read(entry.getActivityList()),
                entry.getEventsList().stream().map(DashboardAdapter::read).toList(),
                workers);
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
