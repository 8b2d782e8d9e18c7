package coop.sahkar.deploy.e2e;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.network.NamespaceNetwork;
import java.util.Optional;

/** For tests that make networks of their own. */
public final class NetworksHere {
    private NetworksHere() {}

    /**
     * Skips a test, aloud, where no networks can be made.
     *
     * @param what is not tested then
     */
    public static void orSkip(String what) {
        Optional<String> obstacle = NamespaceNetwork.unavailableReason();
        assumeTrue(
                obstacle.isEmpty(),
                () ->
                        "%s, which need root, iproute2 and iptables: %s"
                                .formatted(what, obstacle.orElseThrow()));
    }
}
