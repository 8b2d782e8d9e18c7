package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.liveness.LatencyTable;
import coop.sahkar.proto.RelayEndpoint;

/** Link costs from the workers' latency measurements, or estimates derived from them. */
public record MeasuredLinkCosts(LatencyTable table, long nowMillis) implements LinkCosts {
    /** The one-way latency assumed between workers on the same host until it is measured. */
    static final long SAME_HOST_MICROS = 100;

    /**
     * The detour through a coordinator that is assumed for a relayed worker until a link is
     * measured.
     */
    static final long RELAY_MICROS = 30_000;

    @Override
    public long micros(StageOffer from, StageOffer to) {
        LatencyTable.PathLatency path = table.between(from.workerId(), to.workerId(), nowMillis);
        if (!path.reachable()) {
            return UNREACHABLE_MICROS;
        }
        if (to.isRelayed() && !table.hasMeasured(from.workerId(), to.workerId(), nowMillis)) {
            return path.micros() + RELAY_MICROS;
        }
        boolean unmeasuredSameHost =
                !path.measured() && isSameMachine(from.endpoint(), to.endpoint());
        return unmeasuredSameHost ? SAME_HOST_MICROS : path.micros();
    }

    /** True if both endpoints are ports of one machine. */
    public static boolean isSameMachine(String endpoint, String other) {
        return !RelayEndpoint.relayed(endpoint) && host(endpoint).equals(host(other));
    }

    private static String host(String endpoint) {
        int colon = endpoint.lastIndexOf(':');
        return colon < 0 ? endpoint : endpoint.substring(0, colon);
    }
}
