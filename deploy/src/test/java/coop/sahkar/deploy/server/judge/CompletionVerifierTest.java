package coop.sahkar.deploy.server.judge;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import coop.sahkar.client.Answering;
import coop.sahkar.client.Completion;
import coop.sahkar.client.Completion.FinishReason;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class CompletionVerifierTest {
    private static final InferenceRequest REQUEST = InferenceRequest.ask("m", "Who?");

    private final ScriptedCoordinator coordinator = new ScriptedCoordinator();
    private Server server;
    private ManagedChannel channel;

    @BeforeEach
    void start() throws IOException {
        InetAddress loopback = InetAddress.getLoopbackAddress();
        server =
                NettyServerBuilder.forAddress(new InetSocketAddress(loopback, 0))
                        .addService(coordinator)
                        .build()
                        .start();
        channel =
                NettyChannelBuilder.forAddress(new InetSocketAddress(loopback, server.getPort()))
                        .usePlaintext()
                        .build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        server.shutdownNow();
    }

    @Test
    void identicalTextNeedsNoRequest() {
        assertThat(judge("I am.", "I am.", FinishReason.STOP)).isEqualTo(new Verdict.Same());
        assertThat(coordinator.requests).isEmpty();
    }

    @Test
    void theGrammarAllowsOnlyTheCompletion() {
        coordinator.enqueue(token("I", -0.1, "You", -3), token(" \"was\\\n", -0.75, " am", -0.5));

        assertThat(judge("I am", "I \"was\\\n", FinishReason.LENGTH))
                .isEqualTo(new Verdict.Diverged(2, 0.25));
        GenerateRequest request = coordinator.requests.getFirst();
        assertThat(request.getSampling().getGrammar())
                .isEqualTo("root ::= \"I \\x22was\\x5C\\x0A\"");
        assertThat(request.getChat().getMessages(0).getContent()).isEqualTo("Who?");
        assertThat(request.getWithoutDrafts()).isTrue();
    }

    @Test
    void anUnlikelyStopIsWrong() {
        coordinator.enqueue(token("I", -0.1, "You", -3), token(" am", -0.01, "", -5));

        assertThat(judge("I am", "I", FinishReason.STOP)).isInstanceOf(Verdict.Wrong.class);
    }

    @Test
    void aCompletionMayStopWhereThePoolStopsToo() {
        coordinator.enqueue(token("I", -0.6, "You", -0.5));

        assertThat(judge("You", "I", FinishReason.STOP).isPlausible()).isTrue();
    }

    @Test
    void retriesWhenTheLastTokenExtendsBeyondTheCompletion() {
        coordinator.enqueue(token("I", -0.1, "You", -3), token(".\n", -0.5, ".", -0.75));
        coordinator.enqueue(token("I", -0.1, "You", -3), token(".", -0.75, ".\n", -0.5));

        assertThat(judge("I am", "I.", FinishReason.STOP)).isEqualTo(new Verdict.Diverged(2, 0.25));
        assertThat(coordinator.requests).hasSize(2);
    }

    @Test
    void verificationFailsWhenThePoolReturnsDifferentText() {
        coordinator.enqueue(token("I", -0.1, "You", -3));

        assertThatThrownBy(() -> judge("I am", "I was", FinishReason.LENGTH))
                .isInstanceOf(VerificationException.class);
    }

    private Verdict judge(String baseline, String text, FinishReason finishReason) {
        Completion completion =
                new Completion(
                        text,
                        finishReason,
                        new Completion.Usage(3, 2),
                        new Completion.Timings(Duration.ZERO, Duration.ZERO),
                        new Answering("r", "m", 3, List.of()),
                        List.of(),
                        List.of(),
                        List.of());
        return new CompletionVerifier(channel).judge(REQUEST, baseline, completion);
    }

    private static TokenChances token(
            String chosen, double chosenLogprob, String other, double otherLogprob) {
        TokenChance first = logprob(1, chosen, chosenLogprob);
        TokenChance second = logprob(2, other, otherLogprob);
        TokenChances.Builder all = TokenChances.newBuilder().addChances(first);
        return (chosenLogprob > otherLogprob
                        ? all.addChances(first).addChances(second)
                        : all.addChances(second))
                .build();
    }

    private static TokenChance logprob(int id, String piece, double logProbability) {
        return TokenChance.newBuilder()
                .setToken(id)
                .setPiece(ByteString.copyFromUtf8(piece))
                .setLogProbability((float) logProbability)
                .build();
    }

    /**
     * A fake coordinator that returns the queued tokens, one list per request, and repeats the last
     * list.
     */
    private static final class ScriptedCoordinator extends GenerationGrpc.GenerationImplBase {
        final List<GenerateRequest> requests = new ArrayList<>();
        private final Deque<List<TokenChances>> responses = new ArrayDeque<>();

        void enqueue(TokenChances... tokens) {
            responses.add(List.of(tokens));
        }

        @Override
        public void generate(GenerateRequest request, StreamObserver<GenerationEvent> out) {
            requests.add(request);
            for (TokenChances token :
                    responses.size() > 1 ? responses.remove() : responses.element()) {
                out.onNext(
                        GenerationEvent.newBuilder()
                                .setDelta(Delta.newBuilder().addChances(token))
                                .build());
            }
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setFinished(Finished.getDefaultInstance())
                            .build());
            out.onCompleted();
        }
    }
}
