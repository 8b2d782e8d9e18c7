package coop.sahkar.worker.peers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Tests latency measurement over real sockets. */
class PeerLatencyMonitorTest {
    private static final int FIRST_ROUND_MILLIS = 200;
    private static final int INTERVAL_MILLIS = 1_000;
    private final Map<String, SortedMap<String, Integer>> reported = new ConcurrentHashMap<>();

    @Test
    void measuresPeersAndNoticesThoseThatAreGone() throws Exception {
        int maxMicros = (int) TimeUnit.SECONDS.toMicros(TestDefaults.HANG_SECONDS);
        Server peer = serve("there");
        PingTarget there = new PingTarget("there", "127.0.0.1:" + peer.getPort());
        PingTarget other = new PingTarget("else", "127.0.0.1:" + peer.getPort());
        PingTarget wrong = new PingTarget("wrong", "no endpoint");
        try (ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
                PeerLatencyMonitor monitor =
                        new PeerLatencyMonitor(reported::putAll, Transport.OPEN, _ -> 0, time)) {
            monitor.setPeers("c", List.of(there, other, wrong), INTERVAL_MILLIS);
            time.awaitScheduled(1);
            // A peer is unreachable after three failed rounds.

            time.advance(Duration.ofMillis(FIRST_ROUND_MILLIS + 2 * INTERVAL_MILLIS));
            assertThat(reported.remove("c"))
                    .containsEntry("else", PeerLatencyTable.UNREACHABLE)
                    .containsEntry("wrong", PeerLatencyTable.UNREACHABLE)
                    .hasEntrySatisfying(
                            "there", micros -> assertThat(micros).isBetween(1, maxMicros));

            peer.shutdownNow().awaitTermination();
            time.advance(Duration.ofMillis(3 * INTERVAL_MILLIS - 1));
            assertThat(reported.get("c"))
                    .containsKey("there")
                    .doesNotContainEntry("there", PeerLatencyTable.UNREACHABLE);
            time.advance(Duration.ofMillis(1));
            assertThat(reported.get("c")).containsEntry("there", PeerLatencyTable.UNREACHABLE);
        } finally {
            peer.shutdownNow();
        }
    }

    private static Server serve(String workerId) throws Exception {
        return NettyServerBuilder.forAddress(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                .addService(new PingService(workerId))
                .build()
                .start();
    }
}
