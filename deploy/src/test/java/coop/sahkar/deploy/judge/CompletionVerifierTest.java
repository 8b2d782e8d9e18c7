package coop.sahkar.deploy.judge;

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
    private static final InferenceRequest ASKED = InferenceRequest.ask("m", "Who?");

    private final Pool pool = new Pool();
    private Server server;
    private ManagedChannel channel;

    @BeforeEach
    void start() throws IOException {
        InetAddress here = InetAddress.getLoopbackAddress();
        server =
                NettyServerBuilder.forAddress(new InetSocketAddress(here, 0))
                        .addService(pool)
                        .build()
                        .start();
        channel =
                NettyChannelBuilder.forAddress(new InetSocketAddress(here, server.getPort()))
                        .usePlaintext()
                        .build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        server.shutdownNow();
    }

    @Test
    void nobodyIsAskedAboutTheSameText() {
        assertThat(judge("I am.", "I am.", FinishReason.STOP)).isEqualTo(new Verdict.Same());
        assertThat(pool.asked).isEmpty();
    }

    @Test
    void theGrammarAllowsNothingButTheAnswer() {
        pool.tells(token("I", -0.1, "You", -3), token(" \"was\\\n", -0.75, " am", -0.5));

        assertThat(judge("I am", "I \"was\\\n", FinishReason.LENGTH))
                .isEqualTo(new Verdict.Diverged(2, 0.25));
        GenerateRequest asked = pool.asked.getFirst();
        assertThat(asked.getSampling().getGrammar()).isEqualTo("root ::= \"I \\x22was\\x5C\\x0A\"");
        assertThat(asked.getChat().getMessages(0).getContent()).isEqualTo("Who?");
        assertThat(asked.getWithoutDrafts()).isTrue();
    }

    @Test
    void anAnswerThatEndedMustHaveBeenLikelyToEnd() {
        pool.tells(token("I", -0.1, "You", -3), token(" am", -0.01, "", -5));

        assertThat(judge("I am", "I", FinishReason.STOP)).isInstanceOf(Verdict.Wrong.class);
    }

    @Test
    void anAnswerMayEndWhereThePoolEndsItToo() {
        pool.tells(token("I", -0.6, "You", -0.5));

        assertThat(judge("You", "I", FinishReason.STOP).isPlausible()).isTrue();
    }

    @Test
    void aLastTokenThatGoesOnBeyondTheAnswerIsAskedForAgain() {
        pool.tells(token("I", -0.1, "You", -3), token(".\n", -0.5, ".", -0.75));
        pool.tells(token("I", -0.1, "You", -3), token(".", -0.75, ".\n", -0.5));

        assertThat(judge("I am", "I.", FinishReason.STOP)).isEqualTo(new Verdict.Diverged(2, 0.25));
        assertThat(pool.asked).hasSize(2);
    }

    @Test
    void aPoolThatSaysSomethingElseIsNoWitness() {
        pool.tells(token("I", -0.1, "You", -3));

        assertThatThrownBy(() -> judge("I am", "I was", FinishReason.LENGTH))
                .isInstanceOf(VerificationException.class);
    }

    private Verdict judge(String known, String answer, FinishReason end) {
        Completion completion =
                new Completion(
                        answer,
                        end,
                        new Completion.Usage(3, 2),
                        new Completion.Timings(Duration.ZERO, Duration.ZERO),
                        new Answering("r", "m", 3, List.of()),
                        List.of(),
                        List.of(),
                        List.of());
        return new CompletionVerifier(channel).judge(ASKED, known, completion);
    }

    private static TokenChances token(String chosen, double chance, String other, double less) {
        TokenChance first = chance(1, chosen, chance);
        TokenChance second = chance(2, other, less);
        TokenChances.Builder all = TokenChances.newBuilder().addChances(first);
        return (chance > less ? all.addChances(first).addChances(second) : all.addChances(second))
                .build();
    }

    private static TokenChance chance(int id, String piece, double logProbability) {
        return TokenChance.newBuilder()
                .setToken(id)
                .setPiece(ByteString.copyFromUtf8(piece))
                .setLogProbability((float) logProbability)
                .build();
    }

    /** A coordinator that tells the tokens it was given, request after request. */
    private static final class Pool extends GenerationGrpc.GenerationImplBase {
        final List<GenerateRequest> asked = new ArrayList<>();
        private final Deque<List<TokenChances>> answers = new ArrayDeque<>();

        void tells(TokenChances... tokens) {
            answers.add(List.of(tokens));
        }

        @Override
        public void generate(GenerateRequest request, StreamObserver<GenerationEvent> out) {
            asked.add(request);
            for (TokenChances token : answers.size() > 1 ? answers.remove() : answers.element()) {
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
