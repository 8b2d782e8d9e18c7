package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.FairCache;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RouteStageMessage;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The donors of this coordinator's recent responses, so that a caller can report one. It holds no
 * text. Thread-safe.
 */
public final class RecentResponses {
    private static final Duration RETENTION = Duration.ofHours(1);
    private static final int MAX_RESPONSES = 100_000;

    private final GatewayPool pool;
    private final FairCache<Key, List<String>> donors;

    /** The id is hashed, because a gRPC caller chooses it and its length. */
    private record Key(String account, String idHash) {
        static Key of(Caller caller, String responseId) {
            return new Key(
                    caller.account(), Sha256.hexOf(responseId.getBytes(StandardCharsets.UTF_8)));
        }
    }

    RecentResponses(GatewayPool pool) {
        this.pool = pool;
        this.donors = new FairCache<>(MAX_RESPONSES, RETENTION.toMillis(), pool.time());
    }

    /** Wraps a listener to record the donors of every route of a response. */
    public GenerationListener track(Caller caller, String responseId, GenerationListener listener) {
        Key key = Key.of(caller, responseId);
        return new ForwardingListener(listener) {
            @Override
            public void onEvent(GenerationEvent event) {
                if (event.hasStarted()) {
                    add(key, event.getStarted().getRouteList());
                } else if (event.hasRerouted()) {
                    add(key, event.getRerouted().getRouteList());
                }
                super.onEvent(event);
            }
        };
    }

    /** A caller can repeat an id, so the list is bounded. */
    private void add(Key key, List<RouteStageMessage> route) {
        List<String> added =
                route.stream()
                        .map(RouteStageMessage::getWorkerId)
                        .map(pool.standings()::donor)
                        .toList();
        synchronized (this) {
            List<String> earlier = Objects.requireNonNullElse(donors.find(key), List.of());
            List<String> all =
                    Stream.concat(earlier.stream(), added.stream())
                            .distinct()
                            .limit(Limits.MAX_STAGES)
                            .toList();
            donors.put(key.account(), key, all, 1);
        }
    }

    /** Returns the donors of one of the caller's responses; empty if it is not known here. */
    public Optional<List<String>> donorsOf(Caller caller, String responseId) {
        return Optional.ofNullable(donors.find(Key.of(caller, responseId)));
    }
}
