package coop.sahkar.coordinator.gateway;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationFailed;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.Prefilled;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.ThoughtMarks;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import io.grpc.Server;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** A fake head stage that runs a test's script, served over real gRPC. */
public final class ScriptedHead extends HeadGrpc.HeadImplBase implements AutoCloseable {
    /** The prompt length that scripts report by default. */
    public static final int PROMPT_TOKENS = 7;

    /** How the head responds to a call. */
    public interface Script {
        void play(RunRequest request, Call call);
    }

    /** One generation call, with methods that send its events. */
    public static final class Call {
        public final ServerCallStreamObserver<GenerationEvent> out;
        final CountDownLatch cancelled = new CountDownLatch(1);
        final AtomicInteger sent = new AtomicInteger();
        volatile boolean hasStarted;

        Call(ServerCallStreamObserver<GenerationEvent> out) {
            this.out = out;
            out.setOnCancelHandler(cancelled::countDown);
        }

        public void started() {
            started(Started.newBuilder().setPromptTokens(PROMPT_TOKENS));
        }

        public void started(Started.Builder started) {
            out.onNext(GenerationEvent.newBuilder().setStarted(started).build());
            hasStarted = true;
        }

        /** Sends the start event of a reasoning model. */
        void startedWithReasoning() {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setStarted(
                                    Started.newBuilder()
                                            .setModelId(ScriptedPool.MODEL)
                                            .setPromptTokens(PROMPT_TOKENS)
                                            .setThoughts(
                                                    ThoughtMarks.newBuilder()
                                                            .setBegin("<think>")
                                                            .setEnd("</think>")))
                            .build());
        }

        void prefilled(int positions) {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setPrefilled(Prefilled.newBuilder().setPositions(positions))
                            .build());
        }

        void heartbeat(int position, int target) {
            GenerationEvent.Builder event = GenerationEvent.newBuilder();
            event.getPrefilledBuilder()
                    .getHeartbeatBuilder()
                    .setPosition(position)
                    .setTarget(target);
            out.onNext(event.build());
        }

        /** Sends the completion token at {@code index}. */
        public void token(int index, String text) {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setDelta(
                                    Delta.newBuilder()
                                            .setPosition(PROMPT_TOKENS + index)
                                            .addTokens(100 + index)
                                            .setText(text))
                            .build());
            sent.incrementAndGet();
        }

        /** Fails the call because a worker of the route was lost and has no replacement. */
        void failWithoutSpare(String lost) {
            failWithoutSpare(lost, "");
        }

        void failWithoutSpare(String lost, String detail) {
            Problem problem =
                    Problem.of(
                            Problem.Kind.WORKER_LOST,
                            "Worker %s was lost%s.".formatted(lost, detail));
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setFailed(
                                    GenerationFailed.newBuilder()
                                            .setProblem(Wire.toWire(problem))
                                            .setWorkerId(lost)
                                            .setNoSpare(true))
                            .build());
            out.onCompleted();
        }

        /** Sends a token with logprobs for itself and one alternative. */
        public void tokenWithLogprobs(int index, String text) {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setDelta(
                                    Delta.newBuilder()
                                            .setPosition(PROMPT_TOKENS + index)
                                            .addTokens(100 + index)
                                            .setText(text)
                                            .addChances(
                                                    TokenChances.newBuilder()
                                                            .addChances(logprob(text, -0.5f))
                                                            .addChances(logprob("other", -0.25f))))
                            .build());
            sent.incrementAndGet();
        }

        /** Sends the first of {@code tokens}, with logprobs for all of them. */
        void logprobs(List<String> tokens, List<Float> logprobs) {
            TokenChances.Builder all = TokenChances.newBuilder();
            for (int i = 0; i < tokens.size(); i++) {
                all.addChances(logprob(tokens.get(i), logprobs.get(i)));
            }
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setDelta(
                                    Delta.newBuilder()
                                            .setPosition(PROMPT_TOKENS)
                                            .addTokens(1)
                                            .setText(tokens.getFirst())
                                            .addChances(all))
                            .build());
        }

        private static TokenChance logprob(String text, float logprob) {
            return TokenChance.newBuilder()
                    .setPiece(ByteString.copyFromUtf8(text))
                    .setLogProbability(logprob)
                    .build();
        }

        /** Finishes the generation with a stop string. */
        void stopped(String stop, int completionTokens) {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setFinished(
                                    Finished.newBuilder()
                                            .setReason(FinishReason.FINISH_REASON_STOP)
                                            .setPromptTokens(PROMPT_TOKENS)
                                            .setCompletionTokens(completionTokens)
                                            .setStop(stop))
                            .build());
            out.onCompleted();
        }

        public void finished(FinishReason reason, int completionTokens) {
            out.onNext(
                    GenerationEvent.newBuilder()
                            .setFinished(
                                    Finished.newBuilder()
                                            .setReason(reason)
                                            .setPromptTokens(PROMPT_TOKENS)
                                            .setCompletionTokens(completionTokens))
                            .build());
            out.onCompleted();
        }
    }

    public final List<RunRequest> requests = new CopyOnWriteArrayList<>();

    /** Token id of the first entry in {@link #controlTokens}. */
    static final char FIRST_CONTROL_TOKEN = '\uE000';

    /** The texts of the model's control tokens. */
    public volatile List<String> controlTokens = List.of();

    /** What the model's chat template puts before the messages. */
    public volatile String builtInPrompt = "";

    public final List<TokenizeRequest> tokenized = new CopyOnWriteArrayList<>();
    final List<Call> calls = new CopyOnWriteArrayList<>();

    final List<RunRequest> standbyRequests = new CopyOnWriteArrayList<>();
    final List<Call> standbyCalls = new CopyOnWriteArrayList<>();

    /** Leaves probes unanswered, as a stopped process does. */
    volatile boolean frozen;

    private final Server server;
    private volatile Script script;

    ScriptedHead(Script script) {
        this.script = script;
        try {
            server =
                    NettyServerBuilder.forAddress(
                                    new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                            .permitKeepAliveTime(1, TimeUnit.SECONDS)
                            .addService(this)
                            .build()
                            .start();
        } catch (IOException refused) {
            throw new UncheckedIOException(refused);
        }
    }

    /** Returns a script that generates these tokens, starting at the first uncommitted one. */
    public static Script replying(String... words) {
        return (request, call) -> {
            call.started();
            call.prefilled(PROMPT_TOKENS);
            for (int i = request.getCommittedCount(); i < words.length; i++) {
                call.token(i, words[i]);
            }
            call.finished(FinishReason.FINISH_REASON_STOP, words.length);
        };
    }

    public void setScript(Script next) {
        script = next;
    }

    String endpoint() {
        return "127.0.0.1:" + server.getPort();
    }

    @Override
    public void run(RunRequest request, StreamObserver<GenerationEvent> observer) {
        Call call = new Call((ServerCallStreamObserver<GenerationEvent>) observer);
        requests.add(request);
        calls.add(call);
        script.play(request, call);
    }

    @Override
    public void runStandby(RunRequest request, StreamObserver<GenerationEvent> observer) {

        standbyCalls.add(new Call((ServerCallStreamObserver<GenerationEvent>) observer));
        standbyRequests.add(request);
    }

    @Override
    public void probe(HeadProbe request, StreamObserver<HeadProbeAnswer> observer) {
        if (!frozen) {
            observer.onNext(HeadProbeAnswer.getDefaultInstance());
            observer.onCompleted();
        }
    }

    /** Returns the built-in prompt followed by the messages' contents, without control tokens. */
    public String rendered(Chat chat) {
        StringBuilder text = new StringBuilder(builtInPrompt);
        for (ChatMessage message : chat.getMessagesList()) {
            text.append(message.getThought()).append(message.getContent());
            message.getCallsList().forEach(call -> text.append(call.getArguments()));
        }
        return text.toString();
    }

    /**
     * Each character is one token whose id is its code unit; each entry of {@link #controlTokens}
     * is one token too.
     */
    @Override
    public void tokenize(TokenizeRequest request, StreamObserver<TokenizeReply> observer) {
        TokenizeReply.Builder reply = TokenizeReply.newBuilder();
        tokenized.add(request);
        if (request.getText().length() > Limits.MAX_TOKENIZE_BYTES) {
            observer.onNext(
                    reply.setProblem(Wire.toWire(Problem.inField("prompt", "Too long."))).build());
            observer.onCompleted();
            return;
        }
        String input = request.hasChat() ? rendered(request.getChat()) : request.getText();
        String text = (request.getAddSpecial() ? "^" : "") + input;
        for (int i = 0; request.getParseSpecial() && i < controlTokens.size(); i++) {
            text = text.replace(controlTokens.get(i), Character.toString(FIRST_CONTROL_TOKEN + i));
        }
        text.chars()
                .forEach(unit -> {
                    reply.addTokens(unit);
                    if (request.getWithPieces()) {
                        // Real vocabularies also split rare characters into bytes.
                        ByteString whole = ByteString.copyFromUtf8(Character.toString(unit));
                        reply.addPieces(whole.substring(0, 1));
                    }
                });
        observer.onNext(reply.setText(request.getWithText() ? input : "").build());
        observer.onCompleted();
    }

    @Override
    public void detokenize(DetokenizeRequest request, StreamObserver<DetokenizeReply> observer) {
        StringBuilder text = new StringBuilder();
        request.getTokensList().forEach(text::appendCodePoint);
        observer.onNext(DetokenizeReply.newBuilder().setText(text.toString()).build());
        observer.onCompleted();
    }

    /** Stops abruptly, like a killed process. */
    @Override
    public void close() {
        server.shutdownNow();
    }
}
