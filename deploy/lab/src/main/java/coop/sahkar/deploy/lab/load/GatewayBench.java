package coop.sahkar.deploy.lab.load;

import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.lab.common.SystemInfo;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Load test of a real gateway with many streams over real connections, in front of a fake head. The
 * measured token latency consists of the gateway, two loopback hops and CPU scheduling delay.
 */
public final class GatewayBench implements AutoCloseable {
    /**
     * The benchmark parameters.
     *
     * @param connections the number of concurrent clients
     * @param slowClients the number of stalled clients, which never read
     * @param tokens tokens per response
     * @param tokensPerSecond the token rate of each response
     */
    public record Plan(int connections, int slowClients, int tokens, int tokensPerSecond) {}

    private static final int WARM_UP_TOKENS = 16;
    private static final long POLL_MILLIS = 20;
    private static final long QUIET_MILLIS = 500;
    private static final long BASE_TIMEOUT_MILLIS = 60_000;

    /**
     * A response times out after this multiple of its nominal duration plus {@link
     * #BASE_TIMEOUT_MILLIS}.
     */
    private static final int TIMEOUT_MULTIPLIER = 4;

    private final Plan plan;
    private final Consumer<String> progress;
    private final PacedHead head;
    private final OneHeadPool pool;
    private final Gateway gateway;
    private final InetSocketAddress address;
    private final List<String> errors = new ArrayList<>();

    /**
     * Starts the fake head and the gateway.
     *
     * @param progress receives progress messages
     * @param time the gateway's clock; its timeout factor also stretches this benchmark's timeouts
     */
    public GatewayBench(Plan plan, Consumer<String> progress, Time time) throws IOException {
        this.plan = plan;
        this.progress = progress;
        this.head = new PacedHead(plan.tokensPerSecond());
        this.pool = new OneHeadPool(head.endpoint(), time);
        this.gateway = Gateway.start(pool, GatewayOptions.defaults().withAddress("127.0.0.1", 0));
        this.address = new InetSocketAddress(InetAddress.getLoopbackAddress(), gateway.port());
    }

    public GatewayReport run() throws IOException, InterruptedException {
        progress.accept("warming up");
        measureStreams(plan.connections(), Math.min(WARM_UP_TOKENS, plan.tokens()));
        progress.accept("one client");
        GatewayReport.Latencies single = measureStreams(1, plan.tokens());
        progress.accept("%,d clients".formatted(plan.connections()));
        long perStream = heapPerStream();
        GatewayReport.Latencies concurrent = measureStreams(plan.connections(), plan.tokens());
        progress.accept("the same with %,d stalled clients".formatted(plan.slowClients()));
        long idleHeapBytes = liveHeapBytes();
        GatewayReport.Latencies withSlow;
        long perSlow;
        try (SseClients stalled = new SseClients(address, plan.tokens())) {
            stalled.startStalled(plan.slowClients());
            await(
                    "the stalled clients' responses to start",
                    () -> head.openCalls() == plan.slowClients());
            awaitBackpressure();
            withSlow = measureStreams(plan.connections(), plan.tokens());
            perSlow =
                    plan.slowClients() == 0
                            ? 0
                            : (liveHeapBytes() - idleHeapBytes) / plan.slowClients();
        }
        await(
                "all streams and routes to be released",
                () -> head.openCalls() == 0 && pool.routesInUse() == 0);
        long pid = ProcessHandle.current().pid();
        return new GatewayReport(
                plan.connections(),
                plan.slowClients(),
                plan.tokensPerSecond(),
                single,
                concurrent,
                withSlow,
                perStream,
                Math.max(0, perSlow),
                maxBufferedBytes(),
                SystemInfo.residentBytes(pid),
                SystemInfo.peakResidentBytes(pid),
                pool.repairCount(),
                List.copyOf(errors));
    }

    private GatewayReport.Latencies measureStreams(int count, int tokens)
            throws IOException, InterruptedException {
        try (SseClients clients = new SseClients(address, tokens)) {
            clients.startReading(count);
            long millis =
                    BASE_TIMEOUT_MILLIS
                            + TIMEOUT_MULTIPLIER * 1_000L * tokens / plan.tokensPerSecond();
            await(
                    count + " responses to finish",
                    millis,
                    () -> clients.completedOrFailed() == count);
            errors.addAll(clients.failures());
            return GatewayReport.Latencies.of(clients.completed(), clients.delayNanos());
        }
    }

    /** Measures the live heap bytes per stream while all streams are open. */
    private long heapPerStream() throws IOException, InterruptedException {
        long before = liveHeapBytes();
        try (SseClients clients = new SseClients(address, plan.tokens())) {
            clients.startReading(plan.connections());
            await("the responses to start", () -> clients.startedOrFailed() == plan.connections());
            errors.addAll(clients.failures());
            return Math.max(0, liveHeapBytes() - before) / plan.connections();
        } finally {
            await("the responses to be cancelled", () -> head.openCalls() == 0);
        }
    }

    /** Waits until backpressure from the stalled clients has stopped the head from sending. */
    private void awaitBackpressure() throws InterruptedException {
        long before = -1;
        long deadline =
                System.nanoTime()
                        + TimeUnit.MILLISECONDS.toNanos(pool.time().stretch(BASE_TIMEOUT_MILLIS));
        while (before != maxBufferedBytes()) {
            if (System.nanoTime() - deadline > 0) {
                errors.add("stalled clients caused no backpressure");
                return;
            }
            before = maxBufferedBytes();
            Thread.sleep(QUIET_MILLIS);
        }
    }

    private long maxBufferedBytes() {
        return head.floods().stream().mapToLong(PacedHead.Flood::sentBytes).max().orElse(0);
    }

    private void await(String description, BooleanSupplier condition) throws InterruptedException {
        await(description, BASE_TIMEOUT_MILLIS, condition);
    }

    private void await(String description, long millis, BooleanSupplier condition)
            throws InterruptedException {
        long deadline =
                System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(pool.time().stretch(millis));
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() - deadline > 0) {
                errors.add(
                        "timed out after %d s waiting for %s"
                                .formatted(millis / 1000, description));
                return;
            }
            Thread.sleep(POLL_MILLIS);
        }
    }

    private static long liveHeapBytes() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    @Override
    public void close() {
        gateway.close();
        head.close();
    }
}
