package coop.sahkar.coordinator.cluster;

import coop.sahkar.coordinator.CoordinatorException;
import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.IntSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Has a coordinator lead that workers reach, see {@link LeaderTransferPolicy}. */
public final class LeaderTransferMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderTransferMonitor.class);

    private final String id;
    private final RatisLog log;
    private final Transport transport;
    private final IntSupplier here;
    private final Time time;
    private final LeaderTransferPolicy choice = new LeaderTransferPolicy();
    private final LeaderLoop loop;

    /**
     * @param transport how other coordinators are dialled
     * @param here how many workers are attached to this one
     */
    public LeaderTransferMonitor(
            String id, RatisLog log, Transport transport, IntSupplier here, Time time) {
        this.id = id;
        this.log = log;
        this.transport = transport;
        this.here = here;
        this.time = time;
        this.loop = new LeaderLoop(log, "sahkar-lead", this::look, time);
    }

    /** Begins to look. */
    public void start() {
        loop.start();
    }

    private void look() {
        int known = log.state().workers().size();
        choice.look(here.getAsInt(), known, this::others)
                .ifPresent(better -> {
                    LOG.info("hands the lead to {}, which more workers reach", better);
                    log.members().transfer(better);
                });
    }

    private SortedMap<String, Integer> others() {
        SortedMap<String, Integer> workers = new TreeMap<>();
        log.state()
                .cluster()
                .gatewaysBeside(id)
                .forEach((other, gateway) -> ask(other, gateway, workers));
        return workers;
    }

    private void ask(String other, String gateway, SortedMap<String, Integer> workers) {
        try {
            workers.put(other, new ClusterClient(gateway, transport, time).group().getWorkers());
        } catch (CoordinatorException away) {
            LOG.debug("{} does not say how many workers it has", other, away);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
