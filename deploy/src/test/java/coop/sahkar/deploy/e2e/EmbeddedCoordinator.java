package coop.sahkar.deploy.e2e;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.proto.time.Time;
import coop.sahkar.testing.TestDefaults;
import java.nio.file.Path;

/** A coordinator and its gateway in the test's JVM. */
record EmbeddedCoordinator(Coordinator coordinator, Gateway gateway, String address) {
    /** The data folder is where {@code sahkar coordinator --data scratch/id} would put it. */
    static CoordinatorOptions options(Path scratch, String id) {
        return CoordinatorOptions.single(id, scratch.resolve(id).resolve("coordinator"))
                .withStartTimeout((int) TestDefaults.HANG.toMillis());
    }

    /** Starts both; port 0 selects a free port. */
    static EmbeddedCoordinator start(CoordinatorOptions options, String host, int port, Time time) {
        Coordinator coordinator = Coordinator.start(options, time);
        Gateway gateway =
                Gateway.start(coordinator, GatewayOptions.defaults().withAddress(host, port));
        String address = host + ":" + gateway.port();
        coordinator.announce(address);
        return new EmbeddedCoordinator(coordinator, gateway, address);
    }

    void close() {
        gateway.close();
        coordinator.close();
    }
}
