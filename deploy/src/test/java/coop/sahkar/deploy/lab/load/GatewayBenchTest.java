package coop.sahkar.deploy.lab.load;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/**
 * Runs many concurrent streams through a real gateway, and asserts only what holds on a machine of
 * any speed.
 */
@SystemStage
class GatewayBenchTest {
    private static final GatewayBench.Plan PLAN = new GatewayBench.Plan(100, 5, 6, 10);

    /**
     * Upper bound on the data buffered for one connection: both kernel socket buffers, plus the
     * gateway's own.
     */
    private static final long MAX_BUFFERED_BYTES = 16L * 1024 * 1024;

    /** Silenced because it logs a stack trace for every response that is cancelled midway. */
    private static final Logger GRPC = Logger.getLogger("io.grpc");

    @BeforeAll
    static void silenceGrpcLog() {
        GRPC.setLevel(Level.OFF);
    }

    @AfterAll
    static void restoreGrpcLog() {
        GRPC.setLevel(null);
    }

    @Test
    void aHundredClientsGetEveryTokenOnceDespiteStalledClients() throws Exception {
        GatewayReport report;
        try (GatewayBench bench = new GatewayBench(PLAN, _ -> {}, TestDefaults.TIME)) {
            report = bench.run();
        }
        assertThat(report.faults()).isEmpty();
        assertThat(report.many().whole()).isEqualTo(PLAN.connections());
        assertThat(report.besideSlow().whole()).isEqualTo(PLAN.connections());
        assertThat(report.besideSlow().tokens())
                .isEqualTo(PLAN.connections() * (PLAN.tokens() - 1));
        assertThat(report.heldBackBytes()).isBetween(1L, MAX_BUFFERED_BYTES);
    }
}
