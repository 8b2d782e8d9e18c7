package coop.sahkar.deploy.lab.crowd;

import com.google.protobuf.ByteString;
import coop.sahkar.base.Backoff;
import coop.sahkar.base.relay.RelayedSockets;
import coop.sahkar.coordinator.routing.LatencyProbePlan;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.RelayAnswer;
import coop.sahkar.proto.v1.RelayAttachRequest;
import coop.sahkar.proto.v1.RelayCall;
import coop.sahkar.proto.v1.RelayChunk;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import io.grpc.ManagedChannel;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * An imitated donor's control stream and relay stream at one coordinator, with a real worker's
 * timeouts.
 */
final class DonorLink {
    private static final int WELCOME_TIMEOUT_MILLIS = 10_000;
    private static final Backoff RELAY_BACKOFF = new Backoff(200, 10_000);

    private final Crowd crowd;
    private final ImitatedDonor donor;
    private final String coordinator;
    private final ManagedChannel control;
    private final ManagedChannel relay;
    private final RelayedSockets tunnels;
    private ReconnectPolicy reconnect = ReconnectPolicy.DEFAULT;
    private @Nullable StreamObserver<WorkerMessage> out;
    private ByteString token = ByteString.EMPTY;
    private List<PeerEndpoint> peers = List.of();
    private boolean attached;
    private boolean listening;
    private int failures;
    private int relayFailures;
    private long sequence;

    /** Changes whenever a stream begins or ends, which cancels the tasks of the one before. */
    private int epoch;

    DonorLink(Crowd crowd, ImitatedDonor donor, String coordinator) {
        this.crowd = crowd;
        this.donor = donor;
        this.coordinator = coordinator;
        this.control = donor.network.connect(coordinator);
        this.relay = donor.network.connect(coordinator);
        this.tunnels = donor.network.newTunnels();
    }

    boolean isAttached() {
        return attached;
    }

    void attach() {
        int current = ++epoch;
        control.resetConnectBackoff();
        out =
                WorkerControlGrpc.newStub(control)
                        .attach(
                                Crowd.observer(
                                        message -> runIn(current, () -> handle(message)),
                                        () -> runIn(current, this::detach)));
        out.onNext(WorkerMessage.newBuilder().setHello(donor.hello()).build());
        later(
                WELCOME_TIMEOUT_MILLIS,
                () -> {
                    if (!attached) {
                        detach();
                    }
                });
    }

    private void detach() {
        epoch++;
        attached = false;
        Objects.requireNonNull(out).onCompleted();
        later(reconnect.lost().millis(++failures, crowd.random), this::attach);
    }

    private void runIn(int expectedEpoch, Runnable task) {
        if (epoch == expectedEpoch) {
            task.run();
        }
    }

    private void later(long millis, Runnable task) {
        int current = epoch;
        crowd.later(millis, () -> runIn(current, task));
    }

    private void repeat(long millis, Runnable task) {
        task.run();
        later(millis, () -> repeat(millis, task));
    }

    void send(WorkerMessage.Builder builder) {
        if (attached) {
            WorkerMessage message = builder.build();
            crowd.controlBytes += message.getSerializedSize();
            Objects.requireNonNull(out).onNext(message);
        }
    }

    private void handle(CoordinatorMessage message) {
        crowd.controlBytes += message.getSerializedSize();
        switch (message.getMessageCase()) {
            case WELCOME -> onWelcome(message.getWelcome());
            case REACHABILITY -> listen();
            case ASSIGNMENT -> donor.assign(message.getAssignment(), this);
            case MEASURE -> peers = message.getMeasure().getPeersList();
            default -> {}
        }
    }

    private void onWelcome(Welcome welcome) {
        attached = true;
        failures = 0;
        token = welcome.getRelayToken();
        reconnect = reconnect.withMaxLostMillis(welcome.getMaxBackoffMillis());
        repeat(
                welcome.getReportIntervalMillis(),
                () ->
                        send(
                                WorkerMessage.newBuilder()
                                        .setReport(donor.report().setSequence(++sequence))));
        repeat(
                LatencyProbePlan.INTERVAL_MILLIS,
                () -> send(WorkerMessage.newBuilder().setLatencies(donor.measure(peers))));
        PublicRecordGrpc.newStub(control)
                .getCheckpoint(
                        GetCheckpointRequest.getDefaultInstance(),
                        Crowd.observer(_ -> {}, () -> {}));
    }

    private void listen() {
        if (!listening && !relay.isShutdown()) {
            listening = true;
            relay.resetConnectBackoff();
            RelayGrpc.newStub(relay)
                    .attach(
                            RelayAttachRequest.newBuilder()
                                    .setWorkerId(donor.id)
                                    .setToken(token)
                                    .build(),
                            Crowd.observer(this::accept, this::onRelayLost));
        }
    }

    private void onRelayLost() {
        listening = false;
        int attempt = ++relayFailures;
        crowd.later(
                RELAY_BACKOFF.millis(attempt, crowd.random),
                () -> {
                    if (attempt == relayFailures) {
                        listen();
                    }
                });
    }

    private void accept(RelayCall call) {
        RelayChunk answer =
                RelayChunk.newBuilder()
                        .setAnswer(
                                RelayAnswer.newBuilder()
                                        .setWorkerId(donor.id)
                                        .setToken(token)
                                        .setCall(call.getCall()))
                        .build();
        Thread.startVirtualThread(() -> tunnels.relay(donor.head.connect(), coordinator, answer));
    }

    void close() {
        epoch++;
        attached = false;
        control.shutdownNow();
        relay.shutdownNow();
        tunnels.close();
    }
}
