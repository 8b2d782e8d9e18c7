package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class AuditLoopTest {
    @Test
    void aShorterIntervalAppliesAtOnce() {
        AuditedPool pool = new AuditedPool(3, 1);
        try (ManualTime time = new ManualTime();
                AuditLoop loop =
                        new AuditLoop(pool.log, liveness(pool, time), time::unixMillis, time)) {
            setInterval(pool, Duration.ofHours(1));
            loop.start(pool, _ -> {});
            time.advance(Duration.ofSeconds(1));
            assertThat(pool.probes).isZero();

            setInterval(pool, Duration.ofMillis(100));
            time.advance(Duration.ofSeconds(1));

            assertThat(pool.probes).isPositive();
        }
    }

    private static Liveness liveness(AuditedPool pool, ManualTime time) {
        long now = time.monotonicMillis();
        LeaseTable leases = new LeaseTable(now, TestDefaults.TIMEOUT_FACTOR);
        pool.serving()
                .forEach((id, worker) ->
                        leases.onReport(id, leases.attached(id, now), 1, worker.shards(), now));
        return new Liveness(pool.log, leases, time::monotonicMillis);
    }

    private static void setInterval(AuditedPool pool, Duration interval) {
        var settings =
                pool.log
                        .state()
                        .settings()
                        .with("pool.audit_interval_millis", Long.toString(interval.toMillis()));
        assertThat(pool.log.propose(new Command.SetPolicy(settings.policy()))).isEmpty();
    }
}
