package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.TokenizeRequest;
import io.grpc.Deadline;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.security.SecureRandom;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * Generations over gRPC. Failures come as the stream's last event, so that the caller gets the
 * whole problem; the call itself then ends well.
 */
final class GenerationService extends GenerationGrpc.GenerationImplBase {
    private final RandomGenerator random = new SecureRandom();
    private final GenerationRunner runner;
    private final GatewayMetrics metrics;
    private final ApiKeyAuthenticator doorkeeper;
    private final RateLimiter turnstile;
    private final TokenizerClient heads;

    GenerationService(
            GenerationRunner runner,
            GatewayMetrics metrics,
            ApiKeyAuthenticator doorkeeper,
            RateLimiter turnstile) {
        this.runner = runner;
        this.metrics = metrics;
        this.doorkeeper = doorkeeper;
        this.turnstile = turnstile;
        this.heads = new TokenizerClient(runner);
    }

    @Override
    public void generate(GenerateRequest request, StreamObserver<GenerationEvent> observer) {
        GenerateRequest completed =
                RequestRules.completed(
                        withPairedCalls(request), random.nextLong(1, Long.MAX_VALUE));
        if (completed.getRequestId().isEmpty()) {
            completed = completed.toBuilder().setRequestId("req-" + UUID.randomUUID()).build();
        }
        if (completed.getResume().getHeardTokens() != 0) {
            GenerateRequest.Builder outside = completed.toBuilder();
            outside.getResumeBuilder().clearHeardTokens(); // a gateway's own word
            completed = outside.build();
        }
        StreamListener reader =
                new StreamListener((ServerCallStreamObserver<GenerationEvent>) observer);
        ServiceRequestContext context = ServiceRequestContext.current();
        switch (Callers.identify(doorkeeper, context)) {
            case ApiKeyAuthenticator.Result.Refused(Problem problem) -> reader.refuse(problem);
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) ->
                    settle(completed, caller, deadline(context), reader);
        }
    }

    private static GenerateRequest withPairedCalls(GenerateRequest request) {
        return request.hasChat()
                ? request.toBuilder().setChat(ToolCallHistory.paired(request.getChat())).build()
                : request;
    }

    private void settle(
            GenerateRequest request,
            Caller caller,
            @Nullable Deadline deadline,
            StreamListener reader) {
        try {
            start(GrpcResponseFormat.settled(request), caller, deadline, reader);
        } catch (InvalidRequestException refused) {
            reader.refuse(refused.problem());
        }
    }

    private void start(
            GenerateRequest request,
            Caller caller,
            @Nullable Deadline deadline,
            StreamListener reader) {
        var _ =
                turnstile
                        .enter(caller, request, 1)
                        .thenAccept(turn -> {
                            switch (turn) {
                                case RateLimiter.Decision.Rejected(Problem problem, var _) ->
                                        reader.refuse(problem);
                                case RateLimiter.Decision.Granted(Permit passage, var _) ->
                                        runner.start(
                                                request,
                                                caller,
                                                deadline,
                                                metrics.measured(request, passage.metered(reader)));
                            }
                        });
    }

    @Override
    public void countTokens(GenerateRequest request, StreamObserver<CountTokensReply> observer) {
        switch (Callers.identify(doorkeeper, ServiceRequestContext.current())) {
            case ApiKeyAuthenticator.Result.Refused(Problem problem) ->
                    told(observer, uncounted(problem));
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) -> {
                var _ =
                        turnstile
                                .question(caller)
                                .thenCompose(turn -> counted(withPairedCalls(request), turn))
                                .thenAccept(reply -> told(observer, reply));
            }
        }
    }

    private CompletableFuture<CountTokensReply> counted(
            GenerateRequest request, RateLimiter.Decision turn) {
        Problem wrong =
                turn instanceof RateLimiter.Decision.Rejected(Problem limited, var _)
                        ? limited
                        : RequestRules.check(RequestRules.completed(request, 1));
        if (wrong != null) {
            return CompletableFuture.completedFuture(uncounted(wrong));
        }
        TokenizeRequest.Builder asked = TokenizeRequest.newBuilder();
        if (request.hasTokens()) {
            return CompletableFuture.completedFuture(
                    CountTokensReply.newBuilder()
                            .setTokens(request.getTokens().getTokensCount())
                            .build());
        }
        if (request.hasChat()) {
            asked.setChat(request.getChat());
        } else {
            asked.setText(request.getPrompt()).setAddSpecial(true);
        }
        return heads.tokenize(request.getModel(), asked)
                .thenApply(reply ->
                        reply.hasProblem()
                                ? CountTokensReply.newBuilder()
                                        .setProblem(reply.getProblem())
                                        .build()
                                : CountTokensReply.newBuilder()
                                        .setTokens(reply.getTokensCount())
                                        .build());
    }

    private static CountTokensReply uncounted(Problem problem) {
        return CountTokensReply.newBuilder().setProblem(Wire.toWire(problem)).build();
    }

    private static void told(StreamObserver<CountTokensReply> observer, CountTokensReply reply) {
        observer.onNext(reply);
        observer.onCompleted();
    }

    /** The caller's deadline, which the server keeps as the request's timeout. */
    private @Nullable Deadline deadline(ServiceRequestContext context) {
        long millis = context.requestTimeoutMillis();
        Deadline.Ticker ticker =
                new Deadline.Ticker() {
                    @Override
                    public long nanoTime() {
                        return runner.time().nanoTime();
                    }
                };
        return millis <= 0 ? null : Deadline.after(millis, TimeUnit.MILLISECONDS, ticker);
    }

    /** Writes events to one call, and asks for the next when the call has taken the last. */
    private static final class StreamListener implements GenerationListener {
        private final ServerCallStreamObserver<GenerationEvent> call;
        private final AtomicBoolean owesNext = new AtomicBoolean();
        private volatile @Nullable GenerationRun run;

        StreamListener(ServerCallStreamObserver<GenerationEvent> call) {
            this.call = call;
            call.setOnReadyHandler(this::ready);
            call.setOnCancelHandler(this::gone);
        }

        /** Nothing begins. */
        void refuse(Problem problem) {
            call.onNext(Problems.failedEvent(problem, ""));
            call.onCompleted();
        }

        @Override
        public void begun(GenerationRun begun) {
            run = begun;
            if (call.isCancelled()) {
                begun.cancel();
            } else {
                begun.next();
            }
        }

        @Override
        public void event(GenerationEvent event) {
            if (call.isCancelled()) {
                return;
            }
            call.onNext(event);
            if (event.hasFinished() || event.hasFailed()) {
                call.onCompleted();
                return;
            }
            owesNext.set(true);
            if (call.isReady()) {
                ready();
            }
        }

        @Override
        public void waiting(long millis, String why) {}

        private void ready() {
            GenerationRun asking = run;
            if (asking != null && owesNext.compareAndSet(true, false)) {
                asking.next();
            }
        }

        private void gone() {
            GenerationRun cancelling = run;
            if (cancelling != null) {
                cancelling.cancel();
            }
        }
    }
}
