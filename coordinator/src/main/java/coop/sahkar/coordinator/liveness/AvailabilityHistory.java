package coop.sahkar.coordinator.liveness;

import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.proto.tls.Role;
import java.util.Collection;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Each machine's record of availability: its time online, its departures, and when it was last
 * seen. Workers report to all coordinators, so each keeps and saves its own records, and a new
 * leader has them already. Only a departure that it has seen counts, so its own restart is none.
 * Thread-safe.
 */
public final class AvailabilityHistory {
    /** A shorter record says nothing: donors restart their workers while they set them up. */
    private static final int MIN_DEPARTURES = 4;

    private static final long MIN_ONLINE_MILLIS = 15 * 60_000;

    /** A record that exceeds either bound is halved, so that old behaviour fades. */
    private static final int MAX_DEPARTURES = 64;

    private static final long MAX_ONLINE_MILLIS = 7 * 24 * 60 * 60_000L;

    /** Between observations that are further apart, this coordinator was stopped or asleep. */
    private static final long MAX_GAP_MILLIS = 5 * 60_000;

    /** The published stay follows the mean once they differ by this factor. */
    private static final int STAY_STEP = 2;

    private static final String ONLINE = "online/";
    private static final String DEPARTURES = "departures/";
    private static final String STAY = "stay/";
    private static final String SEEN = "seen/";

    private final LeaseTable leases;
    private final SortedMap<String, Machine> machines = new TreeMap<>();
    private long observedAtMillis;

    private static final class Machine {
        long onlineMillis;
        long departures;
        long stayMillis = WorkerTraits.UNLIMITED_STAY;
        long seenAtMillis;
        boolean present;

        Machine(long seenAtMillis) {
            this.seenAtMillis = seenAtMillis;
        }

        void update() {
            if (departures > MAX_DEPARTURES || onlineMillis > MAX_ONLINE_MILLIS) {
                departures /= 2;
                onlineMillis /= 2;
            }
            long mean =
                    departures < MIN_DEPARTURES || onlineMillis < MIN_ONLINE_MILLIS
                            ? WorkerTraits.UNLIMITED_STAY
                            : onlineMillis / departures;
            if (mean / STAY_STEP > stayMillis || stayMillis / STAY_STEP > mean) {
                stayMillis = mean;
            }
        }
    }

    AvailabilityHistory(LeaseTable leases) {
        this.leases = leases;
    }

    /** Updates the records, and each worker's {@link WorkerTraits#stayMillis}. */
    public synchronized void observe(Collection<WorkerPresence> workers, long unixMillis) {
        long elapsed = unixMillis - observedAtMillis;
        boolean continuous = elapsed >= 0 && elapsed <= MAX_GAP_MILLIS;
        observedAtMillis = unixMillis;
        for (WorkerPresence worker : workers) {
            Machine machine = machine(worker.workerId(), unixMillis);
            machine.present &= continuous;
            if (worker.isReporting()) {
                machine.onlineMillis += machine.present ? elapsed : 0;
                machine.seenAtMillis = unixMillis;
                machine.present = true;
            } else if (machine.present && worker.state() == WorkerPresence.State.GONE) {
                machine.departures++;
                machine.present = false;
            }
            machine.update();
            if (worker.traits().stayMillis() != machine.stayMillis) {
                leases.setStay(worker.workerId(), machine.stayMillis);
            }
        }
    }

    /** Returns for how long a machine has not been seen. One without a record counts from now. */
    public synchronized long absentMillis(String workerId, long unixMillis) {
        return unixMillis - machine(workerId, unixMillis).seenAtMillis;
    }

    private Machine machine(String id, long unixMillis) {
        return machines.computeIfAbsent(id, _ -> new Machine(unixMillis));
    }

    /** Forgets the machines that are neither registered nor enrolled. */
    public synchronized void prune(PoolState state) {
        machines.keySet()
                .removeIf(id ->
                        !state.workers().containsKey(id)
                                && !state.members()
                                        .nodes()
                                        .containsKey(NodeRecord.key(Role.WORKER, id)));
    }

    /** Returns the records for {@link #restore}. */
    public synchronized SortedMap<String, Long> export() {
        SortedMap<String, Long> saved = new TreeMap<>();
        machines.forEach((id, machine) -> {
            saved.put(ONLINE + id, machine.onlineMillis);
            saved.put(DEPARTURES + id, machine.departures);
            saved.put(STAY + id, machine.stayMillis);
            saved.put(SEEN + id, machine.seenAtMillis);
        });
        return saved;
    }

    public synchronized void restore(SortedMap<String, Long> saved) {
        saved.subMap(SEEN, SEEN + Character.MAX_VALUE)
                .forEach((name, seenAtMillis) -> {
                    String id = name.substring(SEEN.length());
                    Machine machine = machine(id, seenAtMillis);
                    machine.onlineMillis = saved.getOrDefault(ONLINE + id, 0L);
                    machine.departures = saved.getOrDefault(DEPARTURES + id, 0L);
                    machine.stayMillis = saved.getOrDefault(STAY + id, WorkerTraits.UNLIMITED_STAY);
                });
    }
}
