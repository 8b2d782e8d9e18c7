package coop.sahkar.deploy.lab.faults;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.e2e.NamespaceSupport;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import coop.sahkar.proto.v1.GetPolicyRequest;
import coop.sahkar.proto.v1.SetPolicyRequest;
import coop.sahkar.testing.CampaignOnly;
import coop.sahkar.testing.SystemStage;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.parallel.Isolated;

/** Partitions the network between three coordinators in separate network namespaces. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
@Isolated("its failure detectors have their default timeouts")
class PartitionsIT {
    private static final int CLIENTS = 12;

    /**
     * On a slow machine an isolated leader may get so few reads that none is stale, so several
     * partitions are tried.
     */
    private static final int MAX_PARTITIONS = 6;

    private static final Duration TIMEOUT = Duration.ofMinutes(4);

    private static final String SETTING = "pool.max_wait_millis";
    private static final String VALUE = "32000";
    private static final int CALL_TIMEOUT_SECONDS = 2;

    private final List<String> steps = new CopyOnWriteArrayList<>();
    private NamespaceNetwork internet;
    private ClusterPool pool;

    @BeforeAll
    void start() throws Exception {
        NamespaceSupport.orSkip("network partitions between coordinators");
        internet = NamespaceNetwork.create();
        pool = ClusterPool.start(Distribution.launcher(), internet);
        pool.add("c2");
        pool.add("c3");
    }

    @AfterAll
    void close() {
        if (pool != null) {
            pool.close();
        }
        if (internet != null) {
            internet.close();
        }
    }

    @Test
    void theMajorityContinuesWithoutAnIsolatedLeaderWhichCatchesUpLater() throws Exception {
        String leader = await("a leader").until(pool::leader, id -> !id.isEmpty());
        String follower = leader.equals("c3") ? "c2" : "c3";

        PartitionKind.LEADER_ALONE.apply(internet, pool.ids(), leader, new Random(0));
        try {
            awaitWrite(follower);
            assertThatThrownBy(() -> read(leader), "the isolated leader served a read")
                    .isInstanceOf(StatusRuntimeException.class);
        } finally {
            internet.heal();
        }

        String firstRead =
                await("a read at the previous leader")
                        .ignoreException(StatusRuntimeException.class)
                        .until(() -> read(leader), _ -> true);
        assertThat(firstRead).isEqualTo(VALUE);
    }

    private void awaitWrite(String coordinator) {
        SetPolicyRequest.Builder request = SetPolicyRequest.newBuilder();
        request.addSettingsBuilder().setName(SETTING).setValue(VALUE);
        await("a write at " + coordinator)
                .ignoreException(StatusRuntimeException.class)
                .until(() -> accounts(coordinator).setPolicy(request.build()) != null);
    }

    private String read(String coordinator) {
        return accounts(coordinator)
                .getPolicy(GetPolicyRequest.getDefaultInstance())
                .getSettingsList()
                .stream()
                .filter(setting -> setting.getName().equals(SETTING))
                .findFirst()
                .orElseThrow()
                .getValue();
    }

    private AccountsBlockingStub accounts(String coordinator) {
        return pool.accounts(coordinator).withDeadlineAfter(CALL_TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }

    /** A small campaign of {@code sahkar faults --coordinators 3 --partitions}. */
    @Test
    @CampaignOnly
    void latestReadsAreLinearizableAndStaleLocalReadsAreDetected() throws Exception {
        PartitionReport latest = run(PartitionBench.ReadMode.LATEST, 1);
        assertThat(latest.checkResult().linearizable())
                .as("%s%n%s", latest.table(), steps)
                .isTrue();
        assertThat(latest.partitions()).hasSize(1);
        assertThat(latest.calls().acknowledged()).isGreaterThan(CLIENTS);
        assertThat(latest.table()).contains(": linearizable");

        PartitionReport local = run(PartitionBench.ReadMode.LOCAL, 1);
        for (int more = 2;
                more <= MAX_PARTITIONS && local.checkResult().violations().isEmpty();
                more++) {
            local = run(PartitionBench.ReadMode.LOCAL, more);
        }
        assertThat(local.checkResult().violations())
                .as("an isolated leader serves stale reads: %s%n%s", local.table(), steps)
                .isNotEmpty()
                .allMatch(violation -> violation.contains(" reads "));
        assertThat(local.table()).contains("NOT LINEARIZABLE");
    }

    private PartitionReport run(PartitionBench.ReadMode reads, int partitions) throws Exception {
        return new PartitionBench(
                        pool, internet, CLIENTS, reads, new Random(partitions), steps::add)
                .run(partitions, TIMEOUT);
    }
}
