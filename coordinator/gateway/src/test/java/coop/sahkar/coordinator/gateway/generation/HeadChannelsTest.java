package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Neither one failed call nor a slow handshake may make a healthy head look dead. */
class HeadChannelsTest implements HeadCall.Receiver {
    private static final long PROBE_MILLIS = 60_000;

    private final List<StreamObserver<GenerationEvent>> running = new CopyOnWriteArrayList<>();
    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final HeadChannels channels = new HeadChannels(Transport.OPEN, TestDefaults.TIME);
    private final Server server;
    private final String endpoint;

    private final class Head extends HeadGrpc.HeadImplBase {
        @Override
        public void run(RunRequest request, StreamObserver<GenerationEvent> events) {
            running.add(events);
        }

        @Override
        public void probe(HeadProbe probe, StreamObserver<HeadProbeAnswer> reply) {
            reply.onNext(HeadProbeAnswer.getDefaultInstance());
            reply.onCompleted();
        }
    }

    HeadChannelsTest() throws IOException {
        server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new Head())
                        .build()
                        .start();
        endpoint = "127.0.0.1:" + server.getPort();
    }

    @AfterEach
    void stop() {
        channels.close();
        server.shutdownNow();
        timer.shutdownNow();
    }

    @Override
    public void onEvent(HeadCall call, GenerationEvent event) {}

    @Override
    public void onClose(HeadCall call, Status status) {}

    @Test
    void anEvictedConnectionCarriesProbesUntilItsLastCallEnds() {
        HeadCall failed = start();
        HeadCall healthy = start();

        channels.evict(failed);
        failed.abandon("it is unresponsive");
        assertThat(isAlive(healthy)).isTrue();

        running.getLast().onCompleted();
        await().until(() -> !isAlive(healthy));
    }

    @Test
    void aLateFailureLeavesTheNewConnection() {
        HeadCall first = start();
        HeadCall second = start();
        channels.evict(first);
        HeadConnection next = channels.get("head", endpoint);
        assertThat(next).isNotSameAs(first.connection());

        channels.evict(second);

        assertThat(channels.get("head", endpoint)).isSameAs(next);
    }

    @Test
    void aHeadHasTheConnectTimeoutForItsHandshake() throws IOException {
        try (ManualTime time = new ManualTime();
                ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + silent.getLocalPort();
            HeadCall call = new HeadCall("head", address, this, time);
            call.start(channels.get("head", address), RunRequest.getDefaultInstance(), null);
            CompletableFuture<Boolean> alive = new CompletableFuture<>();
            call.probe(1, time.newScheduler("probes"), alive::complete);
            time.awaitScheduled(1);

            time.advance(Duration.ofMillis(GatewayLimits.HEAD_CONNECT_MILLIS - 1));
            time.awaitScheduled(1);
            assertThat(alive).isNotDone();

            time.advance(Duration.ofMillis(1));
            assertThat(alive.join()).isFalse();
        }
    }

    private HeadCall start() {
        int before = running.size();
        HeadCall call = new HeadCall("head", endpoint, this, TestDefaults.TIME);
        call.start(channels.get("head", endpoint), RunRequest.getDefaultInstance(), null);
        await().until(() -> running.size() > before);
        return call;
    }

    private boolean isAlive(HeadCall call) {
        CompletableFuture<Boolean> result = new CompletableFuture<>();
        call.probe(PROBE_MILLIS, timer, result::complete);
        return result.join();
    }
}
