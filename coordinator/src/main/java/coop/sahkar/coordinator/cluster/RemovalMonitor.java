package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.CoordinatorException;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks the others, while a coordinator that starts waits for them, whether it is still one of them:
 * one that was removed while it was away would wait for ever.
 */
public final class RemovalMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RemovalMonitor.class);
    private static final int LOOK_MILLIS = 2_000;

    private final String id;
    private final String groupId;
    private final PoolView pool;
    private final Transport transport;
    private final Time time;
    private final CompletableFuture<String> removed = new CompletableFuture<>();
    private final Thread thread;

    /**
     * @param groupId names the log that it shares
     * @param pool what it knows of the others
     */
    public RemovalMonitor(
            String id, String groupId, PoolView pool, Transport transport, Time time) {
        this.id = id;
        this.groupId = groupId;
        this.pool = pool;
        this.transport = transport;
        this.time = time;
        this.thread = Thread.ofVirtual().name("sahkar-removal").unstarted(this::look);
    }

    /** Begins to ask. */
    public CompletableFuture<String> start() {
        thread.start();
        return removed;
    }

    private void look() {
        try {
            while (!removed.isDone()) {
                time.sleep(LOOK_MILLIS, TimeUnit.MILLISECONDS);
                askAll();
            }
        } catch (InterruptedException e) {
            LOG.debug("nobody needs to know any more", e);
        }
    }

    /** Asks at once; what it came to, in a sentence, or empty if it still belongs to them. */
    public String verdict() {
        if (!removed.isDone()) {
            askAll();
        }
        return removed.getNow("");
    }

    private void askAll() {
        pool.state().cluster().gatewaysBeside(id).values().forEach(this::ask);
    }

    private void ask(String gateway) {
        try {
            if (without(new ClusterClient(gateway, transport, time).group(), groupId, id)) {
                removed.complete(
                        "coordinator %s was removed from the pool; to take part again, join it anew: 'sahkar coordinator join %s' with an empty --data"
                                .formatted(id, gateway));
            }
        } catch (CoordinatorException away) {
            LOG.debug("{} does not say who is a coordinator", gateway, away);
        }
    }

    /** Whether a group is the one that was meant, works, and does without a coordinator. */
    static boolean without(GroupReply group, String groupId, String id) {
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
