package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.governance.Policy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.testing.CampaignOnly;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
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

    /**
     * The CPU time of a process, and the part of it that the JIT compilers used. Compiling is a
     * one-time cost, but periodic tasks reach its thresholds only over many minutes.
     */
    private record CpuTime(Duration total, Duration compiling) {
        static CpuTime of(Node node) {
            long compilingNanos = 0;
            try (DirectoryStream<Path> threads =
                    Files.newDirectoryStream(Path.of("/proc/" + node.pid() + "/task"))) {
                for (Path thread : threads) {
                    compilingNanos += compilingNanos(thread);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            return new CpuTime(
                    ProcessHandle.of(node.pid())
                            .flatMap(process -> process.info().totalCpuDuration())
                            .orElseThrow(),
                    Duration.ofNanos(compilingNanos));
        }

        private static long compilingNanos(Path thread) {
            try {
                return Files.readString(thread.resolve("comm")).contains("CompilerThre")
                        ? Long.parseLong(
                                Files.readString(thread.resolve("schedstat")).split(" ", 2)[0])
                        : 0;
            } catch (IOException threadHasEnded) {
                return 0;
            }
        }
    }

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
            await("the trials of the new workers").until(() -> trials(pool) >= pool.chain().size());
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
            List<CpuTime> before = nodes.stream().map(CpuTime::of).toList();

            Thread.sleep(WINDOW);

            List<CpuTime> after = nodes.stream().map(CpuTime::of).toList();
            System.out.printf(
                    "traffic of the whole pool: %d B/s%n",
                    (loopbackBytes() - bytes) / WINDOW.toSeconds());
            checkCpuTimes(nodes, before, after);
            assertThat(trials(pool)).isEqualTo(trials);
            assertThat(pool.ledger().getAccountsList())
                    .allMatch(account -> account.getBalanceMicros() == 0);
        }
    }

    private static long trials(TestPool pool) {
        AuditsStatus audits = pool.status().getAudits();
        return audits.getAgreed() + audits.getOutvoted() + audits.getOpen();
    }

    /** The target is 2 % of a core for the coordinator, and 1 % for a worker. */
    private static void checkCpuTimes(List<Node> nodes, List<CpuTime> before, List<CpuTime> after)
            throws IOException, InterruptedException {
        List<Runnable> checks = new ArrayList<>();
        for (int i = 0; i < nodes.size(); i++) {
            String id = nodes.get(i).id();
            Duration total = after.get(i).total().minus(before.get(i).total());
            Duration steady = total.minus(after.get(i).compiling()).plus(before.get(i).compiling());
            System.out.printf(
                    "%s: %.2f %% of a core, %.2f %% without the JIT, %s%n",
                    id,
                    100.0 * total.toMillis() / WINDOW.toMillis(),
                    100.0 * steady.toMillis() / WINDOW.toMillis(),
                    ByteSizes.format(nodes.get(i).residentBytes()));
            Duration target = WINDOW.dividedBy(id.equals(Pool.COORDINATOR) ? 50 : 100);
            checks.add(() -> TimeLimit.check(id + " without the JIT", steady, target));
            checks.add(() -> TimeLimit.check(id + " in total", total, target.multipliedBy(2)));
        }
        checks.forEach(Runnable::run); // after every figure has been printed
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
