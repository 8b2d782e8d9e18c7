package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Where a gateway listens, and under which addresses others reach it.
 *
 * @param saved the listen address and the explicitly advertised addresses
 * @param publicAddress the pool's public name; null if it has none
 */
record GatewayEndpoints(SavedAddresses saved, @Nullable PublicAddress publicAddress) {
    Endpoint listen() {
        return saved.listen();
    }

    /** Whether the operator chose the advertised address, directly or with {@code --public}. */
    boolean isAdvertisedExplicitly() {
        return publicAddress != null || !saved.advertised().isEmpty();
    }

    /** The addresses that other nodes are given; empty until a port has been picked for port 0. */
    List<String> advertised() {
        if (!saved.advertised().isEmpty()) {
            return saved.advertised();
        }
        if (publicAddress != null) {
            return List.of(publicAddress.endpoint());
        }
        return listen().port() == 0 ? List.of() : List.of(listen().advertised().toString());
    }

    /** Returns a copy with the port that was actually bound. */
    GatewayEndpoints withPort(int port) {
        return new GatewayEndpoints(saved.withPort(port), publicAddress);
    }

    /** Saves the addresses as the defaults of the next start. */
    void write(Path folder) {
        saved.write(folder);
        SavedPublicAddress.write(folder, publicAddress);
    }
}
