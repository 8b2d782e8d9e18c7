package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.RelayEndpoint;
import java.io.IOException;
import java.util.Optional;

/** What {@link DirectLinks} needs from the rest of the worker. */
public interface DirectLinkPorts {
    /**
     * Returns the address at which this worker is attached to a relay's coordinator.
     *
     * @throws IOException if it is not attached there
     */
    String dialedAddress(RelayEndpoint relay) throws IOException;

    /** The relay token from that coordinator's welcome. */
    ByteString token(String coordinator);

    /** The pool's public address, if this worker is attached to that coordinator over loopback. */
    default Optional<String> publicAddress(String coordinator) {
        return Optional.empty();
    }
}
