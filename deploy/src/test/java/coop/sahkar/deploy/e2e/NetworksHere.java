package coop.sahkar.deploy.e2e;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.deploy.network.SmallInternet;
import java.util.Optional;

/** For tests that make networks of their own. */
public final class NetworksHere {
    /**
     * The lock of tests that give this machine an address or take one away; those with a browser
     * read it. Chromium drops every request that is under way then, also to loopback.
     */
    public static final String ADDRESSES = "this machine's addresses";

    private NetworksHere() {}

    /**
     * Skips a test, aloud, where no networks can be made.
     *
     * @param what is not tested then
     */
    public static void orSkip(String what) {
        Optional<String> obstacle = SmallInternet.obstacle();
        assumeTrue(
                obstacle.isEmpty(),
                () ->
                        "%s, which need root, iproute2 and iptables: %s"
                                .formatted(what, obstacle.orElseThrow()));
    }
}
