package coop.sahkar.worker.agent.control;

import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.v1.TicketKey;
import java.security.PublicKey;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The public keys that verify session tickets, as announced by the coordinators. A key stays valid
 * while any attached coordinator announces it. Thread-safe.
 */
public final class TicketKeys implements Function<String, @Nullable PublicKey> {
    private static final Logger LOG = LoggerFactory.getLogger(TicketKeys.class);
    private static final int MAX_KEYS = 64;

    private final Map<String, Map<String, PublicKey>> byCoordinator = new ConcurrentHashMap<>();

    /** Replaces the keys announced by one coordinator. */
    public void replace(String coordinator, List<TicketKey> wire) {
        Map<String, PublicKey> keys = new LinkedHashMap<>();
        for (TicketKey key : wire.subList(0, Math.min(MAX_KEYS, wire.size()))) {
            try {
                keys.put(key.getKeyId(), Tickets.publicKey(key.getPublicKey().toByteArray()));
            } catch (IllegalArgumentException e) {
                LOG.warn("{} sent an invalid ticket key: {}", coordinator, e.getMessage());
            }
        }
        byCoordinator.put(coordinator, keys);
    }

    @Override
    public @Nullable PublicKey apply(String keyId) {
        for (Map<String, PublicKey> keys : byCoordinator.values()) {
            PublicKey key = keys.get(keyId);
            if (key != null) {
                return key;
            }
        }
        return null;
    }
}
