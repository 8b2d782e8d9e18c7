package coop.sahkar.coordinator.control.workers;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.control.DirectEndpoint;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.WhoReply;
import coop.sahkar.proto.v1.WhoRequest;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.ReservedPort;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ReachabilityProberTest {

    private final ManualTime time = new ManualTime(ManualTime.START, TestDefaults.TIMEOUT_FACTOR);
    private final ReachabilityProber prober = new ReachabilityProber(Transport.OPEN, time);
    private final AtomicBoolean wanted = new AtomicBoolean(true);
    private final List<Optional<String>> verdicts = new CopyOnWriteArrayList<>();
    private @Nullable Server server;
    private @Nullable Thread probeThread;

    @AfterEach
    void end() {
        if (server != null) {
            server.shutdownNow();
        }
        if (probeThread != null) {
            probeThread.interrupt();
        }
    }

    @Test
    void retriesUntilTheWorkerIsReachable() throws Exception {
        Thread thread;
        try (ReservedPort refusing = new ReservedPort()) {
            thread = startProbing("w", refusing.port());
            time.awaitSleepers(1);
            assertThat(verdicts.getFirst()).get().asString().contains("no response at");
            serve("w", refusing.port());
        }
        time.advance(Duration.ofMillis(ReachabilityProber.INITIAL_BACKOFF_MILLIS - 1));
        assertThat(verdicts).hasSize(1);
        time.advance(Duration.ofMillis(1));
        assertThat(thread.join(TestDefaults.HANG)).isTrue();
        assertThat(verdicts.getLast()).isEmpty();
        assertThat(verdicts.stream().filter(Optional::isEmpty)).hasSize(1);
    }

    @Test
    void stopsProbingWhenNoLongerWanted() throws Exception {
        Thread thread = startProbing("w", serve("other-worker", 0));
        time.awaitSleepers(1);
        assertThat(verdicts.getFirst()).get().asString().contains("another worker responds");
        wanted.set(false);
        time.advance(Duration.ofMillis(ReachabilityProber.INITIAL_BACKOFF_MILLIS));
        assertThat(thread.join(TestDefaults.HANG)).isTrue();
        assertThat(verdicts).allMatch(Optional::isPresent);
    }

    private Thread startProbing(String workerId, int port) {
        DirectEndpoint candidate =
                new DirectEndpoint("127.0.0.1:" + port, AddressScope.MACHINE, true);
        Thread thread =
                Thread.startVirtualThread(() ->
                        prober.probeUntilReachable(
                                        workerId,
                                        candidate.endpoint(),
                                        () -> List.of(candidate),
                                        wanted::get,
                                        error -> verdicts.add(Optional.of(error)))
                                .ifPresent(_ -> verdicts.add(Optional.empty())));
        probeThread = thread;
        return thread;
    }

    private int serve(String workerId, int port) throws Exception {
        server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), port))
                        .addService(new FakeReachService(workerId))
                        .build()
                        .start();
        return server.getPort();
    }

    private static final class FakeReachService extends ReachGrpc.ReachImplBase {
        private final String workerId;

        FakeReachService(String workerId) {
            this.workerId = workerId;
        }

        @Override
        public void who(WhoRequest request, StreamObserver<WhoReply> out) {
            out.onNext(WhoReply.newBuilder().setWorkerId(workerId).build());
            out.onCompleted();
        }
    }
}
