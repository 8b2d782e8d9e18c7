package coop.sahkar.coordinator.liveness;

import java.util.List;
import java.util.Map;

/**
 * How one worker fares, as far as this coordinator knows.
 *
 * @param workerId its id
 * @param standing whether it is here
 * @param lastHeardMillis when it was last heard of, on the caller's monotonic clock
 * @param shards its shards as last reported; one that is not here has none
 * @param generation newest placement generation it said it has seen
 * @param unreported by shard, what its last report does not say yet
 * @param reach how other workers reach it
 * @param relayEndpoint where this coordinator relays to it; empty when it does not
 * @param severalStages whether it can be several stages of a route of such workers
 * @param held what lies on its disk, as last reported; of one that is not here nothing
 * @param diskBytes bytes of shards that its disk can take, those that lie there included; 0 if it
 *     did not say
 * @param cards what it lends on graphics cards
 */
public record WorkerPresence(
        String workerId,
        State standing,
        long lastHeardMillis,
        List<ShardStatus> shards,
        long generation,
        Map<ShardKey, UnreportedLoad> unreported,
        Reach reach,
        String relayEndpoint,
        boolean severalStages,
        List<HeldShard> held,
        long diskBytes,
        GpuMemory cards) {

    /** Whether a worker is here. */
    public enum State {
        /** Its stream is open and it reports: sessions may go there. */
        HERE,
        /** Its stream broke a moment ago: no new sessions, but its place is kept. */
        BROKEN_OFF,
        /**
         * Never heard of by this coordinator, which started or took the lead a moment ago: its
         * place is kept.
         */
        AWAITED,
        /** It is about to leave: it serves what nobody else does yet, and hands over the rest. */
        LEAVING,
        /** It left, or was silent for too long. */
        GONE
    }

    /** How a worker is reached. */
    public enum Reach {
        /** At the endpoint it names. */
        DIRECT,
        /** Its endpoint is being tried: no route goes there yet. */
        TESTING,
        /** Its endpoint does not answer; it has opened a relay. */
        RELAYED,
        /** Its endpoint does not answer, and it has not opened a relay. */
        UNREACHABLE
    }

    /** A worker without graphics cards. */
    public WorkerPresence(
            String workerId,
            State standing,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported,
            Reach reach,
            String relayEndpoint,
            boolean severalStages,
            List<HeldShard> held,
            long diskBytes) {
        this(
                workerId,
                standing,
                lastHeardMillis,
                shards,
                generation,
                unreported,
                reach,
                relayEndpoint,
                severalStages,
                held,
                diskBytes,
                GpuMemory.NONE);
    }

    /** A worker that can only be one stage of a route. */
    public WorkerPresence(
            String workerId,
            State standing,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported,
            Reach reach,
            String relayEndpoint) {
        this(
                workerId,
                standing,
                lastHeardMillis,
                shards,
                generation,
                unreported,
                reach,
                relayEndpoint,
                false,
                List.of(),
                0);
    }

    /** The same, reached where it says. */
    public WorkerPresence(
            String workerId,
            State standing,
            long lastHeardMillis,
            List<ShardStatus> shards,
            long generation,
            Map<ShardKey, UnreportedLoad> unreported) {
        this(workerId, standing, lastHeardMillis, shards, generation, unreported, Reach.DIRECT, "");
    }

    public WorkerPresence {
        shards = List.copyOf(shards);
        held = List.copyOf(held);
        unreported = Map.copyOf(unreported);
    }

    /** What its last report does not say yet of one shard's sessions. */
    public UnreportedLoad unreported(ShardStatus shard) {
        return unreported.getOrDefault(shard.key(), UnreportedLoad.NONE);
    }

    /** Sessions that run in a shard, those routed there a moment ago included. */
    public int sessions(ShardStatus shard) {
        return Math.max(0, shard.sessions() + unreported(shard).sessions());
    }

    /** Whether what it is said to hold was heard from itself. */
    public boolean reports() {
        return standing == State.HERE || standing == State.LEAVING;
    }

    /** Whether the placement counts on it. */
    public boolean keepsItsPlace() {
        return standing != State.GONE && standing != State.LEAVING;
    }
}
