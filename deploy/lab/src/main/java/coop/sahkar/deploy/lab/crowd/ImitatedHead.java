package coop.sahkar.deploy.lab.crowd;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.Ticket;
import io.grpc.Server;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Streams as many tokens as a request allows, at a fixed rate. Each response shows in the reports
 * of its route.
 */
final class ImitatedHead extends HeadGrpc.HeadImplBase {
    static final int TOKENS_PER_SECOND = 10;

    static final int PROMPT_TOKENS = 16;

    /** Each token's text if a stage of the route is dishonest. */
    static final String ALTERED = " altered";

    /** The counts that a dishonest head reports. */
    private static final int INFLATED_TOKENS = 1_000_000_000;

    private static final int RESERVED_CELLS = 512;

    private final Crowd crowd;
    private final DonorNetwork network;
    private @Nullable Server server;

    ImitatedHead(Crowd crowd, DonorNetwork network) {
        this.crowd = crowd;
        this.network = network;
    }

    /** Connects to its server, which starts on first use. Blocks, so not for the event loop. */
    synchronized Socket connect() {
        try {
            if (server == null) {
                server = network.serve(this);
            }
            return new Socket(InetAddress.getLoopbackAddress(), server.getPort());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void probe(HeadProbe probe, StreamObserver<HeadProbeAnswer> reply) {
        reply.onNext(HeadProbeAnswer.getDefaultInstance());
        reply.onCompleted();
    }

    @Override
    public void run(RunRequest request, StreamObserver<GenerationEvent> events) {
        try {
            Ticket ticket = Ticket.parseFrom(request.getTicket().getTicket());
            List<ShardReport.Builder> route =
                    ticket.getStagesList().stream()
                            .flatMap(stage ->
                                    Objects.requireNonNull(crowd.donors.get(stage.getWorkerId()))
                                            .shard(ticket.getModelId(), stage.getSpan())
                                            .stream())
                            .toList();
            List<Boolean> dishonest =
                    ticket.getStagesList().stream()
                            .map(stage ->
                                    Objects.requireNonNull(crowd.donors.get(stage.getWorkerId()))
                                            .dishonest)
                            .toList();
            new Response(
                            crowd,
                            (ServerCallStreamObserver<GenerationEvent>) events,
                            route,
                            request.getRequest().getMaxTokens(),
                            dishonest.contains(true) ? ALTERED : " word",
                            dishonest.getFirst())
                    .start(request.getCommittedCount());
        } catch (InvalidProtocolBufferException e) {
            events.onError(e);
        }
    }

    private record Response(
            Crowd crowd,
            ServerCallStreamObserver<GenerationEvent> events,
            List<ShardReport.Builder> route,
            int tokens,
            String text,
            boolean inflates) {
        void start(int committed) {
            occupy(1);
            events.setOnCancelHandler(() -> {});
            events.onNext(
                    GenerationEvent.newBuilder()
                            .setStarted(Started.newBuilder().setPromptTokens(PROMPT_TOKENS))
                            .build());
            send(committed, Time.system().monotonicMillis());
        }

        /** A late token does not delay the next, since a real head has its own processor. */
        private void send(int index, long dueMillis) {
            if (index < tokens && !events.isCancelled()) {
                route.forEach(shard -> shard.setRowsComputed(shard.getRowsComputed() + 1));
                events.onNext(
                        GenerationEvent.newBuilder()
                                .setDelta(
                                        Delta.newBuilder()
                                                .setPosition(PROMPT_TOKENS + index)
                                                .addTokens(index)
                                                .setText(text))
                                .build());
                long next = dueMillis + (tokens == 1 ? 0 : 1_000 / TOKENS_PER_SECOND);
                crowd.later(next - Time.system().monotonicMillis(), () -> send(index + 1, next));
                return;
            }
            occupy(-1);
            events.onNext(
                    GenerationEvent.newBuilder()
                            .setFinished(
                                    Finished.newBuilder()
                                            .setReason(FinishReason.FINISH_REASON_LENGTH)
                                            .setPromptTokens(
                                                    inflates ? INFLATED_TOKENS : PROMPT_TOKENS)
                                            .setCompletionTokens(
                                                    inflates ? INFLATED_TOKENS : index))
                            .build());
            events.onCompleted();
        }

        private void occupy(int sessions) {
            crowd.streams += sessions;
            route.forEach(shard ->
                    shard.setSessions(shard.getSessions() + sessions)
                            .setKvReserved(shard.getKvReserved() + sessions * RESERVED_CELLS));
        }
    }
}
