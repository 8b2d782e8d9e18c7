package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * While a starting coordinator waits to catch up, asks the others whether it is still a member. One
 * that was removed while it was down would otherwise wait forever.
 */
public final class RemovalMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RemovalMonitor.class);
    private static final int POLL_MILLIS = 2_000;

    private final String id;
    private final String groupId;
    private final PoolView pool;
    private final Transport transport;
    private final Time time;
    private final CompletableFuture<String> removed = new CompletableFuture<>();
    private final Thread thread;

    /**
     * Creates the monitor without starting it.
     *
     * @param groupId the Raft group id
     * @param pool the local state, which lists the other coordinators
     */
    public RemovalMonitor(
            String id, String groupId, PoolView pool, Transport transport, Time time) {
        this.id = id;
        this.groupId = groupId;
        this.pool = pool;
        this.transport = transport;
        this.time = time;
        this.thread = Thread.ofVirtual().name("sahkar-removal").unstarted(this::poll);
    }

    /** Starts polling; the future completes with a message if this coordinator was removed. */
    public CompletableFuture<String> start() {
        thread.start();
        return removed;
    }

    private void poll() {
        try {
            while (!removed.isDone()) {
                time.sleep(POLL_MILLIS, TimeUnit.MILLISECONDS);
                queryAll();
            }
        } catch (InterruptedException e) {
            LOG.debug("removal monitor stopped", e);
        }
    }

    /**
     * Queries the others immediately and returns the removal message; empty if no removal was
     * found.
     */
    public String checkNow() {
        if (!removed.isDone()) {
            queryAll();
        }
        return removed.getNow("");
    }

    private void queryAll() {
        pool.state().cluster().gatewaysExcept(id).values().forEach(this::query);
    }

    private void query(String gateway) {
        try {
            if (excludes(new ClusterClient(gateway, transport, time).group(), groupId, id)) {
                removed.complete(
                        "coordinator %s was removed from the pool; to take part again, join it anew: 'sahkar coordinator join %s' with an empty --data"
                                .formatted(id, gateway));
            }
        } catch (CoordinatorException unreachable) {
            LOG.debug("cannot query the members from {}", gateway, unreachable);
        }
    }

    /**
     * Returns whether the reply is from the expected group, which has a leader and does not list
     * the coordinator.
     */
    static boolean excludes(GroupReply group, String groupId, String id) {
        return group.getGroupId().equals(groupId)
                && !group.getLeaderId().isEmpty()
                && group.getMembersCount() > 0
                && group.getMembersList().stream().noneMatch(m -> m.getId().equals(id));
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
