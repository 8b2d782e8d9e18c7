package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GroupReply;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The other coordinators, as a source of the record's sealed segments. Thread-safe. */
public final class SegmentPeers implements SegmentSource {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentPeers.class);

    /** A segment that no coordinator provided is not requested again for this long. */
    private static final int RETRY_MILLIS = 10_000;

    /** Any reader of the record can start a download. Further ones fail instead of waiting. */
    private static final int MAX_DOWNLOADS = 4;

    private final String id;
    private final PoolView pool;
    private final Transport transport;
    private final Time time;
    private final Semaphore downloads = new Semaphore(MAX_DOWNLOADS);
    private final Map<Segment, Long> retryAtMillis = new ConcurrentHashMap<>();

    /**
     * The gateway that provided the last segment is tried first, so that a dead one costs little.
     */
    private volatile String preferred = "";

    public SegmentPeers(String id, PoolView pool, Transport transport, Time time) {
        this.id = id;
        this.pool = pool;
        this.transport = transport;
        this.time = time;
    }

    @Override
    public Optional<SegmentFile> read(Segment segment) {
        if (time.monotonicMillis() < retryAtMillis.getOrDefault(segment, Long.MIN_VALUE)
                || !downloads.tryAcquire()) {
            return Optional.empty();
        }
        try {
            List<String> gateways = new ArrayList<>(gateways().values());
            if (gateways.remove(preferred)) {
                gateways.addFirst(preferred);
            }
            for (String gateway : gateways) {
                Optional<SegmentFile> file =
                        call(gateway, client -> client.segment(segment)).flatMap(found -> found);
                if (file.isPresent()) {
                    preferred = gateway;
                    return file;
                }
            }
            retryAtMillis.put(segment, time.monotonicMillis() + RETRY_MILLIS);
            return Optional.empty();
        } finally {
            downloads.release();
        }
    }

    /** Returns, by id, what the other coordinators report; without those that do not respond. */
    Map<String, GroupReply> query() {
        Map<String, GroupReply> replies = new TreeMap<>();
        gateways()
                .forEach((peer, gateway) ->
                        call(gateway, client -> client.group())
                                .ifPresent(reply -> replies.put(peer, reply)));
        return replies;
    }

    private Map<String, String> gateways() {
        return pool.state().cluster().gatewaysExcept(id);
    }

    private <T> Optional<T> call(String gateway, Function<ClusterClient, T> call) {
        try {
            return Optional.of(call.apply(new ClusterClient(gateway, transport, time)));
        } catch (CoordinatorException e) {
            LOG.debug("a call to {} about segments failed", gateway, e);
            return Optional.empty();
        }
    }
}
