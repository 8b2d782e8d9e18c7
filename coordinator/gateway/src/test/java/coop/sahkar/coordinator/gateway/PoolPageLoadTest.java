package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.OperatingSystemMXBean;
import coop.sahkar.coordinator.gateway.admin.PoolMonitor;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerStatus;
import coop.sahkar.testing.StricterInCampaign;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * Load test of a large pool's page with 100 browsers, or 1,000 in the campaign. Each receives every
 * change and requests the machine list as often as the page does. The campaign runs in real time
 * and prints the cost.
 */
@StricterInCampaign
class PoolPageLoadTest {
    private static final boolean CAMPAIGN = Boolean.getBoolean("sahkar.campaign");
    private static final int BROWSERS = CAMPAIGN ? 1_000 : 100;
    private static final int MACHINES = CAMPAIGN ? 10_000 : 1_000;

    /** The changes that every browser receives; the first half is warm-up. */
    private static final int CHANGES = CAMPAIGN ? 20 : 2;

    /** The page requests the machine list every ten seconds. */
    private static final int CHANGES_PER_REQUEST = 10_000 / PoolMonitor.POLL_MILLIS;

    /** With nothing to read for this long, the clock moves on to the next snapshot. */
    private static final int IDLE_MILLIS = 50;

    @Test
    void allBrowsersShareOneSnapshot() throws Exception {
        AtomicInteger snapshots = new AtomicInteger();
        PoolStatus large = largePool();
        try (GatewayFixture fixture = new GatewayFixture();
                Selector selector = Selector.open()) {
            fixture.pool.status =
                    _ -> large.toBuilder().setRunning(snapshots.incrementAndGet()).build();
            fixture.jump(PoolMonitor.POLL_MILLIS); // the snapshot of the small pool expires
            if (CAMPAIGN) {
                fixture.time.resume();
            }
            long startMillis = fixture.time.monotonicMillis();
            List<Browser> browsers = new ArrayList<>();
            for (int i = 0; i < BROWSERS; i++) {
                browsers.add(new Browser(selector, fixture.gateway.port()));
            }
            read(fixture, selector, browsers, CHANGES / 2);
            Cost before = Cost.now(browsers);
            read(fixture, selector, browsers, CHANGES);
            if (CAMPAIGN) {
                Cost.now(browsers).print(before);
            }
            long millis = fixture.time.monotonicMillis() - startMillis;
            assertThat(snapshots.get())
                    .as("pool snapshots in %d ms", millis)
                    .isLessThanOrEqualTo((int) (2 * (millis / PoolMonitor.POLL_MILLIS + 2)));
            for (Browser browser : browsers) {
                browser.close();
            }
        }
    }

    private static PoolStatus largePool() {
        PoolStatus.Builder status = PoolStatus.newBuilder().setLeaderId("c1");
        IntStream.range(0, MACHINES)
                .forEach(i ->
                        status.addWorkers(
                                WorkerStatus.newBuilder()
                                        .setPresent(true)
                                        .setReach(ReachState.REACH_STATE_DIRECT)
                                        .setHello(WorkerHello.newBuilder().setWorkerId("w" + i))
                                        .addShards(
                                                ShardReport.newBuilder()
                                                        .setModelId(ScriptedPool.MODEL)
                                                        .setState(ShardState.SHARD_STATE_SERVING)
                                                        .setSpan(
                                                                SpanMessage.newBuilder()
                                                                        .setEnd(6)))));
        return status.build();
    }

    /** Reads until every browser has received the given number of changes. */
    private static void read(
            GatewayFixture fixture, Selector selector, List<Browser> browsers, int changes)
            throws IOException {
        ByteBuffer buffer = ByteBuffer.allocateDirect(256 * 1024);
        while (browsers.stream().anyMatch(browser -> browser.changesReceived < changes)) {
            int ready =
                    selector.select(
                            key -> {
                                if (key.attachment() instanceof Connection connection) {
                                    connection.read(buffer);
                                }
                            },
                            IDLE_MILLIS);
            if (ready == 0
                    && !CAMPAIGN
                    && browsers.stream().allMatch(browser -> browser.changesReceived > 0)) {
                fixture.jump(PoolMonitor.POLL_MILLIS);
            }
        }
    }

    /** A connection to the gateway that runs a callback whenever a given text arrives. */
    private static final class Connection {
        private final SocketChannel channel;
        private final long awaited;
        private final long mask;
        private final Runnable onMatch;
        private long bytes;
        private long last;

        /**
         * Connects to the gateway.
         *
         * @param awaited fewer than eight characters
         */
        Connection(Selector selector, int port, String awaited, Runnable onMatch)
                throws IOException {
            this.awaited = awaited.chars().asLongStream().reduce(0, (all, one) -> (all << 8) | one);
            this.mask = (1L << (8 * awaited.length())) - 1;
            this.onMatch = onMatch;
            this.channel =
                    SocketChannel.open(
                            new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
            channel.configureBlocking(false);
            channel.register(selector, SelectionKey.OP_READ, this);
        }

        void sendGet(String path) throws IOException {
            String head = "GET %s HTTP/1.1\r\nhost: pool\r\n\r\n".formatted(path);
            ByteBuffer request = ByteBuffer.wrap(head.getBytes(StandardCharsets.US_ASCII));
            while (request.hasRemaining()) {
                channel.write(request);
            }
        }

        void read(ByteBuffer buffer) {
            try {
                int count = channel.read(buffer.clear());
                assertThat(count).as("the gateway closed the connection").isNotNegative();
                bytes += count;
            } catch (IOException e) {
                throw new AssertionError(e);
            }
            buffer.flip();
            while (buffer.hasRemaining()) {
                last = ((last << 8) | (buffer.get() & 0xff)) & mask;
                if (last == awaited) {
                    onMatch.run();
                }
            }
        }
    }

    /** A simulated browser that receives change events and requests the machine list. */
    private static final class Browser {
        private final Connection events;
        private final Connection machines;
        private int changesReceived;
        private boolean requestPending;

        Browser(Selector selector, int port) throws IOException {
            machines = new Connection(selector, port, "]}]}", () -> requestPending = false);
            events = new Connection(selector, port, "data: ", this::onChange);
            events.sendGet("/v1/pool/events");
        }

        private void onChange() {
            if (changesReceived++ % CHANGES_PER_REQUEST != 0 || requestPending) {
                return;
            }
            requestPending = true;
            try {
                machines.sendGet("/v1/pool/machines?first=0&count=25&search=");
            } catch (IOException e) {
                throw new AssertionError(e);
            }
        }

        void close() throws IOException {
            events.channel.close();
            machines.channel.close();
        }
    }

    /** Totals so far: elapsed time, process CPU time excluding the browsers' thread, and bytes. */
    private record Cost(long nanos, long cpuNanos, long bytes) {
        static Cost now(List<Browser> browsers) {
            var system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
            long own = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
            return new Cost(
                    System.nanoTime(),
                    system.getProcessCpuTime() - own,
                    browsers.stream().mapToLong(b -> b.events.bytes + b.machines.bytes).sum());
        }

        void print(Cost before) {
            double seconds = (nanos - before.nanos) / 1e9;
            System.out.printf(
                    "%d browsers on the page of %d machines: %.1f %% of a processor, %.0f kB/s%n",
                    BROWSERS,
                    MACHINES,
                    (cpuNanos - before.cpuNanos) / 1e7 / seconds,
                    (bytes - before.bytes) / 1e3 / seconds);
        }
    }
}
