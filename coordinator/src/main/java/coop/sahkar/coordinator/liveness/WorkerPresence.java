package coop.sahkar.coordinator.liveness;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A worker's liveness and last report, as this coordinator sees them.
 *
 * @param workerId the worker's id
 * @param state the liveness state
 * @param lastHeardMillis the time of its last message, on the caller's monotonic clock
 * @param shards its shards and its external engine's models as last reported; empty unless it is
 *     connected
 * @param generation the newest placement generation it has acknowledged
 * @param unreported the load that its last report does not reflect yet, by shard
 * @param reach how other workers reach it
 * @param endpoint the direct or relay address that this coordinator has checked; empty if none
 * @param onDisk the shards on its disk as last reported; empty unless it is connected
 * @param diskBytes its disk capacity for shards, including those stored; 0 if not reported
 * @param gpus the GPU memory it contributes
 * @param traits its capabilities and its schedule
 * @param prefetches its downloads of shards that are not assigned yet, as last reported
 */
public record WorkerPresence(
        String workerId,
        State state,
        long lastHeardMillis,
        List<ShardStatus> shards,
        long generation,
        Map<ShardKey, UnreportedLoad> unreported,
        Reach reach,
        String endpoint,
        List<HeldShard> onDisk,
        long diskBytes,
        GpuMemory gpus,
        WorkerTraits traits,
        List<ShardStatus> prefetches) {

    /** The liveness state of a worker. */
    public enum State {
        /** Its control stream is open and it reports; sessions may be routed to it. */
        CONNECTED,
        /**
         * Its stream broke within the grace period: it gets no new sessions but keeps its
         * assignment.
         */
        DISCONNECTED,
        /**
         * It has not yet reported to this coordinator, which just started or became leader, or to
         * which it just attached; it keeps its assignment.
         */
        AWAITED,
        /**
         * It is shutting down: it serves the layers that no other worker serves yet and hands over
         * the rest.
         */
        LEAVING,
        /** It left, or its lease expired. */
        GONE
    }

    /** How peers can connect to a worker. */
    public enum Reach {
        /** At its advertised endpoint. */
        DIRECT,
        /** Its endpoint is being probed; it is not routed to yet. */
        TESTING,
        /** Its endpoint is unreachable, but it has opened a relay. */
        RELAYED,
        /** Its endpoint is unreachable and it has no relay. */
        UNREACHABLE
    }

    /**
     * Returns the address that others dial. The registered one is only what the worker has told
     * some coordinator, so the checked one takes precedence.
     */
    public String endpointOr(String fallback) {
        return endpoint.isEmpty() ? fallback : endpoint;
    }

    public WorkerPresence {
        shards = List.copyOf(shards);
        onDisk = List.copyOf(onDisk);
        unreported = Map.copyOf(unreported);
        prefetches = List.copyOf(prefetches);
    }

    /** Creates the presence of a worker without prefetches. */
    public WorkerPresence(
            String workerId,
            State state,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported,
            Reach reach,
            String endpoint,
            List<HeldShard> onDisk,
            long diskBytes,
            GpuMemory gpus,
            WorkerTraits traits) {
        this(
                workerId,
                state,
                lastHeardMillis,
                shards,
                generation,
                unreported,
                reach,
                endpoint,
                onDisk,
                diskBytes,
                gpus,
                traits,
                List.of());
    }

    /** Returns this presence as placement and downloads see it: an engine holds no shard. */
    public WorkerPresence withoutEngines() {
        return shards.stream().noneMatch(ShardStatus::isEngine)
                ? this
                : new WorkerPresence(
                        workerId,
                        state,
                        lastHeardMillis,
                        shards.stream().filter(shard -> !shard.isEngine()).toList(),
                        generation,
                        unreported,
                        reach,
                        endpoint,
                        onDisk,
                        diskBytes,
                        gpus,
                        traits,
                        prefetches);
    }

    /** Returns the report of the external engine with which the worker serves a model. */
    public Optional<ShardStatus> engine(String modelId) {
        return shards.stream()
                .filter(shard -> shard.isEngine() && shard.modelId().equals(modelId))
                .findFirst();
    }

    /** Returns the shard's load that the last report does not reflect yet. */
    public UnreportedLoad unreported(ShardStatus shard) {
        return unreported.getOrDefault(shard.key(), UnreportedLoad.NONE);
    }

    /** Returns the number of sessions in a shard, including those routed since the last report. */
    public int sessions(ShardStatus shard) {
        return Math.max(0, shard.sessions() + unreported(shard).sessions());
    }

    /** Like {@link #sessions}, without idle-only work. */
    public int standardSessions(ShardStatus shard) {
        return Math.max(
                0,
                sessions(shard)
                        - Math.max(0, shard.flex().sessions() + unreported(shard).flexSessions()));
    }

    /** True if the worker is connected, so that its shard list comes from its own reports. */
    public boolean isReporting() {
        return state == State.CONNECTED || state == State.LEAVING;
    }

    /** True if other workers can connect to it, directly or through the relay. */
    public boolean isReachable() {
        return reach == Reach.DIRECT || reach == Reach.RELAYED;
    }

    /** True if placement still counts on this worker. */
    public boolean keepsAssignment() {
        return state != State.GONE && state != State.LEAVING;
    }
}
