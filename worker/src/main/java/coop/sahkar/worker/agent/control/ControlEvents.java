package coop.sahkar.worker.agent.control;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.worker.agent.config.DetachCause;
import java.util.List;
import java.util.Optional;

/** Receives the coordinators' messages to a worker. Called from one thread; must not block. */
public interface ControlEvents {
    /**
     * A coordinator has registered the worker. Also called for a duplicate address of that
     * coordinator, which is otherwise unused.
     *
     * @param relayToken authenticates the worker to the coordinator's relay
     */
    void onRelayToken(String coordinator, ByteString relayToken);

    /** A coordinator admitted the worker. */
    void onWelcome(String coordinator, Welcome welcome);

    /**
     * A coordinator tried to connect to the worker's endpoint.
     *
     * @param error the reason for the failure; empty on success
     */
    void onReachability(String coordinator, Optional<String> error);

    /** A coordinator sent the shards that the worker should hold. */
    void onAssignment(String coordinator, Assignment assignment);

    /** A coordinator named the peers whose latency the worker should measure. */
    void onMeasurePeers(String coordinator, MeasurePeers measure);

    /** A peer wants a direct link to this worker. */
    void onRendezvous(String coordinator, RendezvousCall call);

    /** A coordinator sent its revocation list, which replaces its previous one. */
    void onRevocations(String coordinator, Revocations revocations);

    /**
     * A coordinator announced the addresses of all coordinators.
     *
     * @param gateways all coordinator addresses currently in use, {@code host:port}
     */
    void onCoordinators(String coordinator, List<String> gateways);

    /** A coordinator on this machine has stated the address at which other machines reach it. */
    default void onPublicAddress(String coordinator, String address) {}

    /**
     * A coordinator is unreachable or rejected the worker.
     *
     * @param reason a message for the donor
     */
    void onDetached(String coordinator, String reason, DetachCause cause);

    /** A coordinator sent its Unix time. */
    default void onClock(String coordinator, long unixMillis) {}

    /** A coordinator sent what the donor should know about the pool. */
    default void onNotice(PoolNotice notice) {}
}
