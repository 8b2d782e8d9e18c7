package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers leadership to a coordinator that the workers can reach; see {@link
 * LeaderTransferPolicy}.
 */
public final class LeaderTransferMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderTransferMonitor.class);

    private final String id;
    private final RatisLog log;
    private final Transport transport;
    private final IntSupplier attachedWorkers;
    private final Time time;
    private final LeaderTransferPolicy policy = new LeaderTransferPolicy();
    private final LeaderLoop loop;

    /**
     * Creates the monitor without starting it.
     *
     * @param transport used to connect to other coordinators
     * @param attachedWorkers supplies the number of workers attached to this coordinator
     */
    public LeaderTransferMonitor(
            String id, RatisLog log, Transport transport, IntSupplier attachedWorkers, Time time) {
        this.id = id;
        this.log = log;
        this.transport = transport;
        this.attachedWorkers = attachedWorkers;
        this.time = time;
        this.loop = new LeaderLoop(log, "sahkar-lead", this::tick, time);
    }

    public void start() {
        loop.start();
    }

    private void tick() {
        int registered = log.state().workers().size();
        policy.tick(attachedWorkers.getAsInt(), registered, this::workersByCoordinator)
                .ifPresent(better -> {
                    LOG.info("transferring leadership to {}, which more workers can reach", better);
                    log.members().transferLeadership(better);
                });
    }

    private SortedMap<String, Integer> workersByCoordinator() {
        SortedMap<String, Integer> workers = new TreeMap<>();
        log.state()
                .cluster()
                .gatewaysExcept(id)
                .forEach((other, gateway) -> queryWorkers(other, gateway, workers));
        return workers;
    }

    private void queryWorkers(String other, String gateway, SortedMap<String, Integer> workers) {
        try {
            workers.put(other, new ClusterClient(gateway, transport, time).group().getWorkers());
        } catch (CoordinatorException unreachable) {
            LOG.debug("cannot query the worker count of {}", other, unreachable);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
