package coop.sahkar.deploy.e2e;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.server.network.NamespaceNetwork;
import java.util.Optional;

/** A precondition for tests that create network namespaces. */
public final class NamespaceSupport {
    private NamespaceSupport() {}

    /**
     * Skips the test if network namespaces cannot be created.
     *
     * @param untested what a skip leaves untested
     */
    public static void orSkip(String untested) {
        Optional<String> obstacle = NamespaceNetwork.unavailableReason();
        assumeTrue(
                obstacle.isEmpty(),
                () ->
                        "%s, which need root, iproute2 and iptables: %s"
                                .formatted(untested, obstacle.orElseThrow()));
    }
}
