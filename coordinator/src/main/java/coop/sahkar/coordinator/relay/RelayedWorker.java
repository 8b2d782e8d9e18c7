package coop.sahkar.coordinator.relay;

import coop.sahkar.proto.BandwidthPacer;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * The relay's state for one worker. Collections and references are guarded by the {@link
 * RelayManager} lock.
 */
final class RelayedWorker {
    final LongAdder bytes = new LongAdder();
    final BandwidthPacer pacer =
            new BandwidthPacer(TimeUnit.MILLISECONDS.toNanos(RelayLimits.BURST_MILLIS));

    /** Calls that the worker has not accepted yet, by id. */
    final Map<Long, Tunnel> pendingCalls = new HashMap<>();

    /** All its tunnels, including pending ones. */
    final Set<Tunnel> tunnels = new LinkedHashSet<>();

    /** Notifies the worker of calls; null while it is detached. */
    RelayManager.@Nullable CallChannel channel;

    /** Created on first use; null until then. */
    @Nullable LoopbackProxy proxy;

    boolean isEvictable() {
        return channel == null && tunnels.isEmpty();
    }
}
