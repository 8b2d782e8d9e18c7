package coop.sahkar.deploy.e2e;

import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A machine gets another IP address, while its worker runs and while it is stopped. */
@SystemStage
@ChangesHostNetwork
class AddressChangeIT {
    private static final String DONOR = "donor";

    @Test
    void aWorkerFollowsItsMachineToANewAddress(@TempDir Path scratch) throws Exception {
        NamespaceSupport.orSkip("a change of address");
        String baseline = Questions.steadyText(scratch);
        try (NamespaceNetwork network = NamespaceNetwork.create();
                TestPool pool = TestPool.withDefaultTimeouts(scratch, network.localAddress())) {
            network.addHost(DONOR);
            UnaryOperator<List<String>> inNetwork = command -> network.inNamespace(DONOR, command);
            String[] options = {
                "--listen", network.address(DONOR) + ":7400", "--expose-without-encryption"
            };
            Node donor = pool.startWorkerIn(inNetwork, DONOR, options);
            pool.awaitPresent(1);
            pool.publish(Distribution.bundledModel(), 1);

            String whileRunning = network.changeAddress(DONOR);
            await().until(() ->
                    pool.statusOf(DONOR).getHello().getEndpoint().equals(whileRunning + ":7400"));
            pool.assertServes(baseline);

            donor.close();
            String whileStopped = network.changeAddress(DONOR);
            pool.startWorkerIn(inNetwork, DONOR, options)
                    .awaitOutput("listens on " + whileStopped + " instead");
            await().until(() ->
                    pool.statusOf(DONOR).getHello().getEndpoint().equals(whileStopped + ":7400"));
            pool.assertServes(baseline);
        }
    }
}
