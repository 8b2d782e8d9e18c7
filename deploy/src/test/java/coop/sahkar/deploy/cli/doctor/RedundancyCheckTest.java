package coop.sahkar.deploy.cli.doctor;

import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_CA_KEY;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_TLS;
import static coop.sahkar.proto.v1.CoordinatorFeature.COORDINATOR_FEATURE_WEBHOOK;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Adds one single point of failure at a time to a pool that has none. */
class RedundancyCheckTest {
    private static final String NAME = "pool.test:443";

    private static PoolStatus.Builder pool(int coordinators, int keyHolders) {
        PoolStatus.Builder pool = PoolStatus.newBuilder().setPublicAddress(NAME);
        for (int i = 1; i <= coordinators; i++) {
            var coordinator =
                    pool.addCoordinatorsBuilder()
                            .setId("c" + i)
                            .setGateway("c%d.test:443".formatted(i))
                            .setPublicAddress(NAME)
                            .addFeatures(COORDINATOR_FEATURE_TLS);
            if (i <= keyHolders) {
                coordinator.addFeatures(COORDINATOR_FEATURE_CA_KEY);
            }
        }
        return pool;
    }

    private static List<String> findings(PoolStatus.Builder pool, PoolStatus... responding) {
        List<Finding> findings = RedundancyCheck.of(pool.build(), List.of(responding));
        assertThat(findings).noneMatch(finding -> finding.urgency() == Finding.Urgency.NOW);
        return findings.stream().map(one -> one.message() + " -> " + one.remedy()).toList();
    }

    private static void assertOnly(PoolStatus.Builder pool, String... parts) {
        assertThat(findings(pool)).singleElement().asString().contains(parts);
    }

    @Test
    void redundantHomeAndLocalPoolsHaveNoFindings() {
        assertThat(findings(pool(3, 3))).isEmpty();
        assertThat(findings(pool(1, 1).setHome(true))).isEmpty();
        assertThat(findings(pool(1, 1).clearPublicAddress())).isEmpty();
    }

    @Test
    void aQuorumThatOneFailureEndsIsReported() {
        assertOnly(pool(1, 1), "one coordinator");
        assertOnly(pool(2, 2), "two coordinators", "add a third");
        PoolStatus.Builder pool = pool(3, 3);
        pool.getCoordinatorsBuilder(2).setGateway("c1.test:8443");
        assertOnly(pool, "c1, c3 are all at c1.test", "remove c3");
    }

    @Test
    void theCaKeyMustOutlastAsManyFailuresAsRaft() {
        assertOnly(pool(3, 0), "No coordinator has the CA key");
        assertOnly(pool(3, 1), "only on c1:", "sahkar identity share-key");
        assertOnly(pool(5, 2), "only on c1, c2:");
        assertThat(findings(pool(3, 2))).isEmpty();
        PoolStatus.Builder olderFounder = pool(3, 1);
        olderFounder.getCoordinatorsBuilder(0).clearFeatures();
        assertThat(findings(olderFounder)).isEmpty();
    }

    @Test
    void eachCoordinatorNeedsThePublicNameAndAnAddressOfItsOwn() {
        PoolStatus.Builder pool = pool(3, 3);
        pool.getCoordinatorsBuilder(1).clearPublicAddress();
        assertOnly(pool, "restart c2 with --public " + NAME);
        pool.getCoordinatorsBuilder(1).setPublicAddress(NAME).setGateway(NAME);
        assertOnly(pool, "restart c2 with --advertise");
        pool.getCoordinatorsBuilderList().forEach(one -> one.clearPublicAddress());
        assertOnly(pool, "no public name");
    }

    @Test
    void anOptionOfOneCoordinatorIsReported() {
        PoolStatus.Builder pool = pool(3, 3);
        pool.getCoordinatorsBuilder(0).addFeatures(COORDINATOR_FEATURE_WEBHOOK);
        assertOnly(pool, "depends on c1 for alerts", "restart c2, c3 with --webhook URL");
    }

    @Test
    void theOnlyCopyOfAModelIsReported() {
        PoolStatus first = withCopy("c1", true);
        PoolStatus second = withCopy("c2", false);
        assertThat(findings(first.toBuilder(), first, second, withCopy("c3", false)))
                .singleElement()
                .asString()
                .contains("c1 has a complete copy of large", "--model-disk");
        assertThat(findings(first.toBuilder(), first, second, withCopy("c3", true))).isEmpty();
    }

    private static PoolStatus withCopy(String id, boolean complete) {
        PoolStatus.Builder pool = pool(3, 3).setCoordinatorId(id);
        pool.addModelsBuilder().setModelId("large@1").getCopyBuilder().setComplete(complete);
        return pool.build();
    }
}
