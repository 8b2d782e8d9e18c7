package coop.sahkar.deploy.lab.faults;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.deploy.e2e.NamespaceSupport;
import coop.sahkar.deploy.network.NamespaceNetwork;
import coop.sahkar.testing.CampaignOnly;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Partitions the network between three coordinators in separate network namespaces. */
@CampaignOnly
class PartitionsIT {
    private static final int CLIENTS = 12;

    /**
     * On a slow machine an isolated leader may get so few reads that none is stale, so several
     * partitions are tried.
     */
    private static final int MAX_PARTITIONS = 6;

    private static final Duration TIMEOUT = Duration.ofMinutes(4);

    private final List<String> steps = new CopyOnWriteArrayList<>();

    @BeforeEach
    void needsNetworks() {
        NamespaceSupport.orSkip("network partitions between coordinators");
    }

    /** A small campaign of {@code sahkar faults --coordinators 3 --partitions}. */
    @Test
    void latestReadsAreLinearizableAndStaleLocalReadsAreDetected() throws Exception {
        try (NamespaceNetwork internet = NamespaceNetwork.create();
                ClusterPool pool = ClusterPool.start(Distribution.launcher(), internet)) {
            pool.add("c2");
            pool.add("c3");

            PartitionReport latest = run(pool, internet, PartitionBench.ReadMode.LATEST, 1);
            assertThat(latest.checkResult().linearizable())
                    .as("%s%n%s", latest.table(), steps)
                    .isTrue();
            assertThat(latest.partitions()).hasSize(1);
            assertThat(latest.calls().acknowledged()).isGreaterThan(CLIENTS);
            assertThat(latest.table()).contains(": linearizable");

            PartitionReport local = run(pool, internet, PartitionBench.ReadMode.LOCAL, 1);
            for (int more = 2;
                    more <= MAX_PARTITIONS && local.checkResult().violations().isEmpty();
                    more++) {
                local = run(pool, internet, PartitionBench.ReadMode.LOCAL, more);
            }
            assertThat(local.checkResult().violations())
                    .as("an isolated leader serves stale reads: %s%n%s", local.table(), steps)
                    .isNotEmpty()
                    .allMatch(violation -> violation.contains(" reads "));
            assertThat(local.table()).contains("NOT LINEARIZABLE");
        }
    }

    private PartitionReport run(
            ClusterPool pool,
            NamespaceNetwork internet,
            PartitionBench.ReadMode reads,
            int partitions)
            throws Exception {
        return new PartitionBench(
                        pool, internet, CLIENTS, reads, new Random(partitions), steps::add)
                .run(partitions, TIMEOUT);
    }
}
