package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.Completion;
import coop.sahkar.deploy.server.network.LinkConditions;
import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.deploy.server.network.PacketShaper;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Faults that close no connection, which only the failure detectors can find. The pool has the
 * production timeouts and two replicas of two shards. {@link NetworkFaultIT} has the other cases
 * and the time limits.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@SystemStage
@Isolated("its failure detectors have their default timeouts")
class FailureDetectionIT {
    private static final Layout LAYOUT = Layout.chains(2, 2);

    /** Keeps a generation running until the fault is in place. */
    private static final LinkConditions SLOW = new LinkConditions(50, 0, 0);

    private NamespaceNetwork network;
    private PacketShaper shaper;
    private TestPool pool;
    private String baseline;

    @BeforeAll
    void start(@TempDir Path scratch) throws Exception {
        NamespaceSupport.orSkip("frozen and partitioned workers");
        network = NamespaceNetwork.create();
        shaper = network.shapeTraffic();
        pool = TestPool.embeddedWithDefaultTimeouts(scratch, network.localAddress());
        for (String worker : LAYOUT.workers()) {
            network.addHost(worker);
            pool.startWorkerOn(network, worker, 0);
        }
        pool.serve(LAYOUT);
        baseline = Questions.steadyText(scratch);
    }

    @AfterAll
    void close() {
        if (pool != null) {
            pool.close();
        }
        if (network != null) {
            network.close();
        }
    }

    /** The tail still reaches the coordinator, so its lease does not expire. */
    @Test
    @Order(1)
    void aTailThatIsPartitionedFromTheOtherWorkersIsReplaced() throws Exception {
        try {
            var _ = assertTailIsReplaced(this::partition);
        } finally {
            network.heal();
        }
    }

    private void partition(List<String> route) throws Exception {
        String tail = route.getLast();
        network.drop(route.getFirst(), tail); // first, since this stops the generation
        for (String other : LAYOUT.workers()) {
            if (!other.equals(tail)) {
                network.drop(other, tail);
                network.drop(tail, other);
            }
        }
    }

    @Test
    @Order(2)
    void aFrozenTailIsReplacedAndRejoinsWhenItResumes() throws Exception {
        String frozen = assertTailIsReplaced(route -> pool.node(route.getLast()).signal("STOP"));
        await("its lease to expire").until(() -> !pool.statusOf(frozen).getPresent());

        pool.node(frozen).signal("CONT");

        pool.place(LAYOUT);
        List<String> chain = pool.chain();
        String otherReplica = chain.get(chain.indexOf(frozen) ^ 1);
        pool.node(otherReplica).kill();
        await().until(() -> !pool.statusOf(otherReplica).getPresent() && pool.ready());
        Completion completion = pool.client().complete(Questions.steady(pool.model()));
        assertThat(completion.text()).isEqualTo(baseline);
        assertThat(completion.answering().route())
                .extracting(RouteStage::workerId)
                .contains(frozen);
    }

    /** Returns the id of the replaced tail. */
    private String assertTailIsReplaced(FaultedGeneration.Fault fault) throws Exception {
        pool.place(LAYOUT);
        shaper.setConditions(SLOW);
        FaultedGeneration generation =
                FaultedGeneration.run(
                        pool,
                        route -> {
                            fault.inject(route);
                            shaper.setConditions(LinkConditions.PERFECT);
                        });
        String tail = generation.route().getLast();
        assertThat(generation.text()).isEqualTo(baseline);
        generation.assertRepairedWithout(tail);
        return tail;
    }
}
