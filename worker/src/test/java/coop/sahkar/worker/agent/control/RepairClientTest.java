package coop.sahkar.worker.agent.control;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Maps;
import coop.sahkar.proto.PoolClock;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.RepairReply;
import coop.sahkar.proto.v1.RepairRequest;
import coop.sahkar.proto.v1.RoutesGrpc;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.head.RerouteResult;
import coop.sahkar.worker.head.RouteRequest;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.ring.SessionDirectory;
import coop.sahkar.worker.stage.StageInbox;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageShape;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class RepairClientTest {
    private static final Span SPAN = new Span(0, 2);

    private final KeyPair keys = KeyPairGenerator.getInstance("Ed25519").generateKeyPair();
    private final List<Server> servers = new ArrayList<>();

    RepairClientTest() throws Exception {}

    @AfterEach
    void stop() {
        servers.forEach(Server::shutdownNow);
    }

    @Test
    void aRouteFromACoordinatorWithoutExtendedSamplingIsSkipped() throws Exception {
        String outdated = coordinator(false);
        String current = coordinator(true);
        assertThat(repair(true, outdated, current))
                .isInstanceOfSatisfying(
                        RerouteResult.Found.class,
                        found -> assertThat(found.ticket().ticket().extendedSampling()).isTrue());
        assertThat(repair(true, outdated))
                .isInstanceOfSatisfying(
                        RerouteResult.Unavailable.class,
                        none ->
                                assertThat(none.problem().message())
                                        .contains("too old", "upgrade"));
        assertThat(repair(false, outdated)).isInstanceOf(RerouteResult.Found.class);
    }

    private RerouteResult repair(boolean extendedSampling, String... coordinators)
            throws Exception {
        SessionDirectory directory =
                new SessionDirectory(
                        RingOptions.defaults("w"),
                        _ -> keys.getPublic(),
                        PoolClock.from(TestDefaults.TIME));
        directory.register("m@0", new StageShape(SPAN, 2, 8, 258, 64, 4, 16), new Discarding());
        CompletableFuture<RerouteResult> result = new CompletableFuture<>();
        Map<String, ManagedChannel> channels =
                Maps.toMap(
                        List.of(coordinators),
                        address -> Transport.OPEN.to(address, PeerRule.COORDINATOR).build());
        RepairClient client =
                new RepairClient(() -> new LinkedHashMap<>(channels), directory, TestDefaults.TIME);
        try {
            Problem cause = Problem.of(Problem.Kind.WORKER_LOST, "The tail was lost.");
            client.requestRoute(
                    new RouteRequest(
                            ticket(1, extendedSampling), Set.of(), cause, List.of(), false),
                    result::complete);
            return result.get(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS);
        } finally {
            channels.values().forEach(ManagedChannel::shutdownNow);
        }
    }

    private String coordinator(boolean extendedSampling) throws Exception {
        RepairReply reply =
                RepairReply.newBuilder()
                        .setNext(Tickets.toWire(ticket(2, extendedSampling)))
                        .build();
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(
                                new RoutesGrpc.RoutesImplBase() {
                                    @Override
                                    public void repair(
                                            RepairRequest request,
                                            StreamObserver<RepairReply> out) {
                                        out.onNext(reply);
                                        out.onCompleted();
                                    }
                                })
                        .build()
                        .start();
        servers.add(server);
        return "127.0.0.1:" + server.getPort();
    }

    private SealedTicket ticket(int epoch, boolean extendedSampling) {
        List<RouteStage> route = List.of(new RouteStage("w", "w:1", SPAN));
        Ticket ticket =
                new Ticket(
                        new SessionId(1, 2),
                        epoch,
                        "m@0",
                        2,
                        route,
                        "",
                        64,
                        Long.MAX_VALUE,
                        1,
                        extendedSampling);
        return Tickets.seal(ticket, "k", keys.getPrivate());
    }

    private static final class Discarding implements StageInbox {
        @Override
        public boolean offer(StageMessage message) {
            return true;
        }

        @Override
        public void onPeerLost(String workerId, String reason) {}
    }
}
