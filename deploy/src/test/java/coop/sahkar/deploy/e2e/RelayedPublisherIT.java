package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.client.TokenStream;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.control.tunnel.PublisherService;
import coop.sahkar.coordinator.control.workers.WorkerControlService;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.LocalModel;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.RelayEndpoint;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.RelayWish;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Publishers and workers whose own addresses are useless to others are reached through relays. */
@SystemStage
class RelayedPublisherIT {
    /** Every address 127.x.y.z is this machine, but the publisher listens on 127.0.0.1 only. */
    private static final String UNREACHABLE = "127.0.0.2";

    private static final String REMOTE_WORKER = "remote";

    @TempDir private Path scratch = Path.of("");

    @Test
    void aPublisherThatKnowsOneCoordinatorIsRelayedByAll() throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, ManualTime.START)) {
            pool.addCoordinator("second");
            pool.startWorkers(2, RingOptions.FAST_LINK_CODECS);
            PublishOptions options = unreachable(pool, pool.gateways().getLast()).withMinStages(2);
            try (Publication publication =
                    Publisher.publish(
                            Distribution.bundledModel(), options, ProgressListener.NONE)) {
                assertThat(publication.isRelayed()).isTrue();
                pool.awaitServed(publication.modelId());
                await("an offer at each coordinator").until(() -> !offers(pool).contains(false));
            }
            await("the offers to end").until(() -> !offers(pool).contains(true));
        }
    }

    private static List<Boolean> offers(InProcessPool pool) {
        return pool.coordinators().stream()
                .map(c -> service(c, PublisherService.class).isOffered(pool.model()))
                .toList();
    }

    private static <T> T service(Coordinator coordinator, Class<T> type) {
        return coordinator.services().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .findFirst()
                .orElseThrow();
    }

    @Test
    void aDownloadResumesAfterACoordinatorRestart() throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, ManualTime.START, FreePort.pick())) {
            pool.startWorkers(1, RingOptions.FAST_LINK_CODECS);
            PausingOrigin origin = new PausingOrigin(LocalModel.open(Distribution.bundledModel()));
            try (Publication publication =
                    Publisher.publish(
                            origin, unreachable(pool, pool.address()), ProgressListener.NONE)) {
                await("a download in progress").until(origin::isPaused);
                pool.restartCoordinator();
                origin.resume();
                pool.awaitServed(publication.modelId());
            }
        }
    }

    @Test
    void loopbackWorkersAreRelayedOnceAWorkerAttachesFromElsewhere() throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, ManualTime.START)) {
            pool.serve(2);
            await("direct workers").until(() -> allAre(pool, ReachState.REACH_STATE_DIRECT));

            Welcome welcome =
                    attachAndLeave(
                                    pool,
                                    RelayWish.RELAY_WISH_ALWAYS,
                                    "127.0.0.1:1",
                                    CoordinatorMessage::hasWelcome)
                            .getWelcome();
            assertThat(welcome.getCoordinatorsList()).as("no loopback address").isEmpty();
            await("relayed workers").until(() -> allAre(pool, ReachState.REACH_STATE_RELAYED));
            try (TokenStream stream = pool.client().stream(Questions.steady(pool.model()))) {
                assertThat(stream.next()).isNotNull();
                assertThat(stream.answering().orElseThrow().route())
                        .hasSize(2)
                        .allMatch(stage -> RelayEndpoint.relayed(stage.endpoint()));
            }
        }
    }

    @Test
    void aLoopbackAddressFromElsewhereIsNeitherDialedNorHandedOut() throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, ManualTime.START);
                ServerSocketChannel bystander = ServerSocketChannel.open()) {
            bystander.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            bystander.configureBlocking(false);
            pool.serve(1);
            for (String host : List.of("127.0.0.1", "localhost", "2130706433", "[::ffff:7f00:1]")) {
                String endpoint = host + ":" + bystander.socket().getLocalPort();
                assertThat(
                                attachAndLeave(
                                                pool,
                                                RelayWish.RELAY_WISH_NEVER,
                                                endpoint,
                                                _ -> true)
                                        .getRefused()
                                        .getMessage())
                        .contains(endpoint, "without '--relay never'");
                assertThat(
                                attachAndLeave(
                                                pool,
                                                RelayWish.RELAY_WISH_AUTO,
                                                endpoint,
                                                CoordinatorMessage::hasReachability)
                                        .getReachability()
                                        .getReason())
                        .contains("not every machine of the pool can use");
            }
            assertThat(bystander.accept()).isNull();
        }
    }

    private static boolean allAre(InProcessPool pool, ReachState reach) {
        return pool.status().getWorkersList().stream()
                .filter(worker -> !worker.getHello().getWorkerId().equals(REMOTE_WORKER))
                .allMatch(worker -> worker.getReach() == reach);
    }

    /** Calls the control service as if from the internet, and returns the first wanted reply. */
    private static CoordinatorMessage attachAndLeave(
            InProcessPool pool,
            RelayWish relay,
            String endpoint,
            Predicate<CoordinatorMessage> wanted) {
        WorkerControlService service =
                service(pool.coordinators().getFirst(), WorkerControlService.class);
        CompletableFuture<CoordinatorMessage> reply = new CompletableFuture<>();
        StreamObserver<CoordinatorMessage> replies =
                new StreamObserver<>() {
                    @Override
                    public void onNext(CoordinatorMessage message) {
                        if (wanted.test(message)) {
                            reply.complete(message);
                        }
                    }

                    @Override
                    public void onError(Throwable failure) {
                        reply.completeExceptionally(failure);
                    }

                    @Override
                    public void onCompleted() {
                        reply.completeExceptionally(new AssertionError("refused"));
                    }
                };
        ServiceRequestContext context =
                ServiceRequestContext.builder(HttpRequest.of(HttpMethod.POST, "/"))
                        .remoteAddress(
                                new InetSocketAddress(InetAddress.ofLiteral("203.0.113.9"), 1))
                        .build();
        StreamObserver<WorkerMessage> requests;
        try (var _ = context.push()) {
            requests = service.attach(replies);
        }
        WorkerHello.Builder hello =
                Capabilities.announce(pool.status().getWorkers(0).getHello().toBuilder(), Set.of())
                        .setProtocol(ProtocolVersions.ours())
                        .setWorkerId(REMOTE_WORKER)
                        .setMemoryBytes(1)
                        .setEndpoint(endpoint)
                        .setRelay(relay);
        requests.onNext(WorkerMessage.newBuilder().setHello(hello).build());
        CoordinatorMessage result =
                reply.orTimeout(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS).join();
        requests.onNext(
                WorkerMessage.newBuilder().setLeaving(WorkerLeaving.getDefaultInstance()).build());
        requests.onCompleted();
        return result;
    }

    private static PublishOptions unreachable(InProcessPool pool, String coordinator) {
        return PublishOptions.local(List.of(coordinator), pool.time())
                .withBind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), UNREACHABLE);
    }
}
