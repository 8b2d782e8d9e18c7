package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.RendezvousReply;
import coop.sahkar.proto.v1.RendezvousRequest;
import coop.sahkar.worker.stage.StageMessage;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a peer can make a worker dial, and the move of a link that is in use. */
class DirectLinksTest {
    @Test
    void onlyTheObservedHostIsDialedAtAnUnprivilegedPort() {
        RendezvousReply.Builder peer =
                RendezvousReply.newBuilder()
                        .setObservedAddress("198.51.100.7")
                        .addAllLanAddresses(
                                List.of(
                                        "127.0.0.1",
                                        "::1",
                                        "169.254.0.9",
                                        "203.0.113.9",
                                        "localhost",
                                        "0.0.0.0",
                                        ""));

        assertThat(DirectLinks.candidates(peer.setPort(7400).build()))
                .containsOnlyKeys(new InetSocketAddress("198.51.100.7", 7400));
        assertThat(DirectLinks.candidates(peer.setPort(22).build())).isEmpty();
        assertThat(DirectLinks.candidates(peer.setPort(70_000).build())).isEmpty();
    }

    /**
     * The relay holds its bytes back until the link has moved, in the middle of a frame of 150
     * rows.
     */
    @ParameterizedTest
    @ValueSource(ints = {1, 150})
    void aLinkMovesWithoutLosingOrReorderingAMessage(int rows) throws Exception {
        try (Pool pool = new Pool(0);
                ServerSocket relay = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            pool.relay = (_, _) -> (InetSocketAddress) relay.getLocalSocketAddress();
            Pool.Worker sender = pool.start(Pool.options("w0"), 0, 2, 0, List.of());
            Pool.Worker direct = pool.start(Pool.options("w1"), 1, 2, 0, List.of());
            Pool.Worker receiver =
                    new Pool.Worker(
                            direct.ring,
                            new RouteStage("w1", "relay://coordinator:1/w1", direct.stage.span()));
            pool.workers.addAll(List.of(sender, receiver));
            CompletableFuture<Void> allowed = new CompletableFuture<>();
            Server coordinator = coordinator(allowed, direct.port());
            try {
                sender.ring.enableDirectLinks(
                        OptionalInt.of(sender.port()),
                        ports(coordinator),
                        _ -> OptionalInt.empty());
                SealedTicket ticket = pool.ticket(1, 1);
                pool.admitAtHead(ticket);
                sender.send(receiver, new StageMessage.Open(ticket, 1, Pool.GREEDY));
                try (Socket in = relay.accept();
                        Socket out = new Socket(InetAddress.getLoopbackAddress(), direct.port())) {
                    Semaphore forwarding = new Semaphore(1);
                    pump(in, out, forwarding);
                    pump(out, in, new Semaphore(1));
                    await().until(() -> direct.inbox.messages.size() == 1);
                    forwarding.acquire();
                    IntStream.range(0, 50)
                            .forEach(i ->
                                    sender.send(
                                            receiver, Pool.frames(Pool.frame(ticket, i, rows))));
                    allowed.complete(null);
                    await().until(() ->
                            sender.ring
                                            .maintainLink("w1", receiver.stage.endpoint())
                                            .orElseThrow()
                                            .kind()
                                    == LinkKind.LINK_KIND_PUBLIC);
                    IntStream.range(50, 100)
                            .forEach(i ->
                                    sender.send(
                                            receiver, Pool.frames(Pool.frame(ticket, i, rows))));
                    forwarding.release();

                    await().until(() -> direct.inbox.messages.size() == 101);
                    assertThat(direct.inbox.of(StageMessage.Frames.class))
                            .extracting(frames -> frames.frames().getFirst().firstPosition())
                            .isEqualTo(IntStream.range(0, 100).boxed().toList());
                    assertThat(direct.inbox.lost).isEmpty();
                    assertThat(sender.inbox.lost).isEmpty();
                }
            } finally {
                coordinator.shutdownNow();
            }
        }
    }

    private static Server coordinator(CompletableFuture<Void> allowed, int peerPort)
            throws IOException {
        return NettyServerBuilder.forAddress(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                .addService(
                        new DirectLinksGrpc.DirectLinksImplBase() {
                            @Override
                            public void rendezvous(
                                    RendezvousRequest request,
                                    StreamObserver<RendezvousReply> out) {
                                allowed.join();
                                out.onNext(
                                        RendezvousReply.newBuilder()
                                                .setObservedAddress("127.0.0.1")
                                                .setPort(peerPort)
                                                .build());
                                out.onCompleted();
                            }
                        })
                .build()
                .start();
    }

    private static DirectLinkPorts ports(Server coordinator) {
        return new DirectLinkPorts() {
            @Override
            public String dialedAddress(RelayEndpoint relay) {
                return "127.0.0.1:" + coordinator.getPort();
            }

            @Override
            public ByteString token(String address) {
                return ByteString.EMPTY;
            }
        };
    }

    private static void pump(Socket from, Socket to, Semaphore permit) {
        Thread.startVirtualThread(() -> {
            byte[] buffer = new byte[4096];
            try {
                for (int count = from.getInputStream().read(buffer);
                        count > 0;
                        count = from.getInputStream().read(buffer)) {
                    permit.acquireUninterruptibly();
                    permit.release();
                    to.getOutputStream().write(buffer, 0, count);
                }
            } catch (IOException _) {
                // The link has moved, or the test is over.
            }
        });
    }
}
