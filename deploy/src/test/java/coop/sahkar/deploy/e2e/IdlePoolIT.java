package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.testing.CampaignOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Measures what a pool without requests costs, with the product's own JVM options and timeouts. The
 * traffic is that of loopback, so nothing else may use it meanwhile.
 */
@CampaignOnly
class IdlePoolIT {
    private static final int WORKERS = 3;
    private static final Duration WINDOW = Duration.ofMinutes(5);

    /** After its trials, a JVM keeps compiling for a while. */
    private static final Duration SETTLING = Duration.ofMinutes(1);

    @TempDir private Path scratch = Path.of("");

    @Test
    void anIdlePoolComputesNothingAndPaysNoCredits() throws Exception {
        Path model = RealModel.orSkip("the cost of an idle pool");
        Distribution sahkar = Distribution.withProductionJit(scratch).withDefaultTimeouts();
        try (TestPool pool =
                TestPool.serving(
                        TestPool.start(
                                        scratch,
                                        Pool.LOOPBACK,
                                        sahkar,
                                        "--expose-without-encryption")
                                .withWorkers("4G", Map.of()),
                        model,
                        WORKERS,
                        WORKERS)) {
            pool.awaitSpares();
            pool.run("policy", "set", "pool.audit_interval_millis=1000");
            await("the trials of the new workers").until(() -> trials(pool) >= 2 * WORKERS);
            pool.run(
                    "policy",
                    "set",
                    "pool.audit_interval_millis=" + Policy.DEFAULT.auditIntervalMillis());
            Thread.sleep(SETTLING);
            List<Node> nodes =
                    Stream.of(Pool.COORDINATOR, "worker-1", "worker-2", "worker-3")
                            .map(pool::node)
                            .toList();
            long trials = trials(pool);
            long bytes = loopbackBytes();
            List<Duration> before = nodes.stream().map(IdlePoolIT::cpuTime).toList();

            Thread.sleep(WINDOW);

            List<Duration> after = nodes.stream().map(IdlePoolIT::cpuTime).toList();
            System.out.printf(
                    "traffic of the whole pool: %d B/s%n",
                    (loopbackBytes() - bytes) / WINDOW.toSeconds());
            for (int i = 0; i < nodes.size(); i++) {
                Duration used = after.get(i).minus(before.get(i));
                System.out.printf(
                        "%s: %.2f %% of a core, %s%n",
                        nodes.get(i).id(),
                        100.0 * used.toMillis() / WINDOW.toMillis(),
                        ByteSizes.format(nodes.get(i).residentBytes()));
            }
            for (int i = 0; i < nodes.size(); i++) {
                TimeLimit.check(
                        "CPU time of " + nodes.get(i).id(),
                        after.get(i).minus(before.get(i)),
                        WINDOW.dividedBy(i == 0 ? 50 : 100));
            }
            assertThat(trials(pool)).isEqualTo(trials);
            assertThat(pool.ledger().getAccountsList())
                    .allMatch(account -> account.getBalanceMicros() == 0);
        }
    }

    private static long trials(TestPool pool) {
        AuditsStatus audits = pool.status().getAudits();
        return audits.getAgreed() + audits.getOutvoted() + audits.getOpen();
    }

    private static Duration cpuTime(Node node) {
        return ProcessHandle.of(node.pid())
                .flatMap(process -> process.info().totalCpuDuration())
                .orElseThrow();
    }

    private static long loopbackBytes() throws IOException {
        return Files.readAllLines(Path.of("/proc/net/dev")).stream()
                .map(String::strip)
                .filter(line -> line.startsWith("lo:"))
                .mapToLong(line ->
                        Long.parseLong(line.substring("lo:".length()).strip().split(" ", 2)[0]))
                .sum();
    }
}
