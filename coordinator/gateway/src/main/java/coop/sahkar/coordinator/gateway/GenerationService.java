package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.Permit;
import coop.sahkar.coordinator.gateway.completion.RateLimiter;
import coop.sahkar.coordinator.gateway.completion.RecentResponses;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GatewayMetrics;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.coordinator.gateway.image.ChatImages;
import coop.sahkar.coordinator.gateway.request.GrpcResponseFormat;
import coop.sahkar.coordinator.gateway.request.ToolCallHistory;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CountTokensReply;
import coop.sahkar.proto.v1.EmbedReply;
import coop.sahkar.proto.v1.EmbedRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.Heartbeat;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import io.grpc.BindableService;
import io.grpc.Deadline;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.security.SecureRandom;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The gRPC service for generations. A failure is sent as the stream's last event, so that the
 * client gets the full problem; the call itself then ends with status OK.
 */
final class GenerationService extends GenerationGrpc.GenerationImplBase {
    private static final Logger LOG = LoggerFactory.getLogger(GenerationService.class);

    private final RandomGenerator random = new SecureRandom();
    private final GenerationRunner runner;
    private final GatewayMetrics metrics;
    private final RateLimiter rateLimiter;
    private final TokenizerClient heads;
    private final ChatImages images;
    private final CompletionDispatcher dispatcher;
    private final RetrievalCalls retrieval;
    private final RecentResponses responses;

    GenerationService(
            GenerationRunner runner,
            GatewayMetrics metrics,
            RateLimiter rateLimiter,
            ChatImages images,
            CompletionDispatcher dispatcher) {
        this.images = images;
        this.responses = dispatcher.responses();
        this.dispatcher = dispatcher;
        this.retrieval = new RetrievalCalls(dispatcher);
        this.runner = runner;
        this.metrics = metrics;
        this.rateLimiter = rateLimiter;
        this.heads = new TokenizerClient(runner);
    }

    @Override
    public void generate(GenerateRequest request, StreamObserver<GenerationEvent> observer) {
        StreamListener listener =
                new StreamListener(
                        (ServerCallStreamObserver<GenerationEvent>) observer,
                        request.getHeartbeats(),
                        runner.timeouts().pingMillis());
        Problem invalid = RequestRules.checkInput(request);
        if (invalid != null) {
            listener.refuse(invalid);
            return;
        }
        GenerateRequest completed =
                RequestRules.withSamplingDefaults(
                        withPairedCalls(request), random.nextLong(1, Long.MAX_VALUE));
        if (completed.getRequestId().isEmpty()) {
            completed = completed.toBuilder().setRequestId("req-" + UUID.randomUUID()).build();
        }
        if (completed.getResume().getHeardTokens() != 0) {
            GenerateRequest.Builder sanitized = completed.toBuilder();
            sanitized.getResumeBuilder().clearHeardTokens(); // only a gateway may set this field
            completed = sanitized.build();
        }
        ServiceRequestContext context = ServiceRequestContext.current();
        switch (restrictCaller(request)) {
            case ApiKeyAuthenticator.Result.Refused(Problem problem) -> listener.refuse(problem);
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) ->
                    start(completed, caller, context, listener);
        }
    }

    /** Returns the service for requests with {@code served_by} or images. */
    BindableService restricted() {
        return new RestrictedGenerationGrpc.RestrictedGenerationImplBase() {
            @Override
            public void generate(
                    GenerateRequest request, StreamObserver<GenerationEvent> observer) {
                GenerationService.this.generate(request, observer);
            }

            @Override
            public void countTokens(
                    GenerateRequest request, StreamObserver<CountTokensReply> observer) {
                GenerationService.this.countTokens(request, observer);
            }

            @Override
            public void embed(EmbedRequest request, StreamObserver<EmbedReply> observer) {
                retrieval.embed(request, observer);
            }

            @Override
            public void rerank(EmbedRequest request, StreamObserver<EmbedReply> observer) {
                retrieval.rerank(request, observer);
            }

            @Override
            public void generateWithImages(
                    GenerateRequest request, StreamObserver<GenerationEvent> observer) {
                generate(request, observer);
            }

            @Override
            public void countTokensWithImages(
                    GenerateRequest request, StreamObserver<CountTokensReply> observer) {
                countTokens(request, observer);
            }
        };
    }

    private static ApiKeyAuthenticator.Result restrictCaller(GenerateRequest request) {
        ServiceRequestContext context = ServiceRequestContext.current();
        try {
            return new ApiKeyAuthenticator.Result.Accepted(
                    ServedByReader.applyToGrpc(context, request).withFlex(request.getFlex()));
        } catch (InvalidRequestException invalid) {
            return new ApiKeyAuthenticator.Result.Refused(invalid.problem());
        }
    }

    private static GenerateRequest withPairedCalls(GenerateRequest request) {
        return request.hasChat()
                ? request.toBuilder().setChat(ToolCallHistory.pair(request.getChat())).build()
                : request;
    }

    /** Follows the order of {@link CompletionDispatcher#start}. */
    private void start(
            GenerateRequest sent,
            Caller caller,
            ServiceRequestContext context,
            StreamListener listener) {
        Deadline deadline = deadline(context);
        Function<Permit, CompletableFuture<Void>> steps =
                permit ->
                        prepare(context, GrpcResponseFormat.withGrammar(sent), caller)
                                .thenAccept(request -> {
                                    rateLimiter.begin(
                                            permit,
                                            caller,
                                            dispatcher.demand(request, List.of(), 1, caller));
                                    runner.start(
                                            request,
                                            caller,
                                            Workload.INTERACTIVE,
                                            deadline,
                                            metrics.measured(
                                                    request,
                                                    permit.metered(
                                                            responses.track(
                                                                    caller,
                                                                    request.getRequestId(),
                                                                    listener))));
                                });
        var _ =
                rateLimiter
                        .acquire(caller, dispatcher.demand(sent, List.of(), 1, caller), true)
                        .thenCompose(decision -> decision.proceed(steps))
                        .exceptionally(thrown -> {
                            listener.refuse(problem(thrown));
                            return null;
                        });
    }

    /** Selects an alias's model, and decodes the images for it. */
    private CompletableFuture<GenerateRequest> prepare(
            ServiceRequestContext context, GenerateRequest request, Caller caller) {
        return dispatcher
                .aliases()
                .select(request, caller)
                .thenCompose(selected -> withPixels(context, selected));
    }

    private CompletableFuture<GenerateRequest> withPixels(
            ServiceRequestContext context, GenerateRequest request) {
        return request.hasChat()
                ? images.decodeAll(context, request.getModel(), request.getChat())
                        .thenApply(chat -> request.toBuilder().setChat(chat).build())
                : CompletableFuture.completedFuture(request);
    }

    private static Problem problem(Throwable thrown) {
        if (thrown.getCause() instanceof InvalidRequestException refused) {
            return refused.problem();
        }
        LOG.error("a gRPC request failed", thrown);
        return Problems.gatewayFailed();
    }

    @Override
    public void countTokens(GenerateRequest request, StreamObserver<CountTokensReply> observer) {
        switch (restrictCaller(request)) {
            case ApiKeyAuthenticator.Result.Refused(Problem problem) ->
                    respond(observer, countFailure(problem));
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) -> {
                ServiceRequestContext context = ServiceRequestContext.current();
                var _ =
                        rateLimiter
                                .acquireWithoutSession(caller)
                                .thenCompose(admission ->
                                        admission.proceed(
                                                permit -> count(context, request, caller, permit)))
                                .exceptionally(thrown -> countFailure(problem(thrown)))
                                .thenAccept(reply -> respond(observer, reply));
            }
        }
    }

    private CompletableFuture<CountTokensReply> count(
            ServiceRequestContext context, GenerateRequest request, Caller caller, Permit permit) {
        Problem problem = RequestRules.check(RequestRules.withSamplingDefaults(request, 1));
        if (problem != null) {
            throw new InvalidRequestException(problem);
        }
        return prepare(context, withPairedCalls(request), caller)
                .thenCompose(decoded -> tokenize(decoded, caller))
                .thenApply(permit::settleTokenized)
                .thenApply(reply ->
                        CountTokensReply.newBuilder().setTokens(reply.getTokensCount()).build());
    }

    private CompletableFuture<TokenizeReply> tokenize(GenerateRequest request, Caller caller) {
        TokenizeRequest.Builder tokenize = TokenizeRequest.newBuilder();
        if (request.hasTokens()) {
            return CompletableFuture.completedFuture(
                    TokenizeReply.newBuilder()
                            .addAllTokens(request.getTokens().getTokensList())
                            .build());
        }
        if (request.hasChat()) {
            tokenize.setChat(request.getChat());
        } else {
            tokenize.setText(request.getPrompt()).setAddSpecial(true);
        }
        return heads.tokenize(request.getModel(), caller, tokenize);
    }

    static CountTokensReply countFailure(Problem problem) {
        return CountTokensReply.newBuilder().setProblem(Wire.toWire(problem)).build();
    }

    private static void respond(StreamObserver<CountTokensReply> observer, CountTokensReply reply) {
        observer.onNext(reply);
        observer.onCompleted();
    }

    /** Returns the client's deadline, which the server stores as the request timeout. */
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

    /** Writes events to one call, and requests the next event once the call is ready for more. */
    private static final class StreamListener implements GenerationListener {
        private static final long MIN_HEARTBEAT_INTERVAL_MILLIS = 1_000;

        private final ServerCallStreamObserver<GenerationEvent> call;
        private final AtomicBoolean nextPending = new AtomicBoolean();
        private final boolean wantsHeartbeats;
        private final long pingMillis;
        private Heartbeat lastHeartbeat = Heartbeat.getDefaultInstance();
        private volatile @Nullable GenerationRun run;

        /** How long the current wait had lasted at its last heartbeat. */
        private long lastHeartbeatMillis;

        StreamListener(
                ServerCallStreamObserver<GenerationEvent> call,
                boolean wantsHeartbeats,
                long pingMillis) {
            this.wantsHeartbeats = wantsHeartbeats;
            this.pingMillis = pingMillis;
            this.call = call;
            call.setOnReadyHandler(this::onReady);
            call.setOnCancelHandler(this::onCancelled);
        }

        /** Ends the call with a failure before any generation has started. */
        void refuse(Problem problem) {
            call.onNext(Problems.failedEvent(problem, ""));
            call.onCompleted();
        }

        @Override
        public void onBegin(GenerationRun started) {
            run = started;
            if (call.isCancelled()) {
                started.cancel();
            } else {
                started.requestNext();
            }
        }

        @Override
        public void onEvent(GenerationEvent event) {
            if (call.isCancelled()) {
                return;
            }
            call.onNext(event);
            lastHeartbeatMillis = 0;
            if (event.hasFinished() || event.hasFailed()) {
                call.onCompleted();
                return;
            }
            nextPending.set(true);
            if (call.isReady()) {
                onReady();
            }
        }

        @Override
        public void onWaiting(long millis, String reason) {
            long silentMillis = millis - lastHeartbeatMillis;
            if (!wantsHeartbeats
                    || silentMillis < Math.min(pingMillis, MIN_HEARTBEAT_INTERVAL_MILLIS)
                    || call.isCancelled()
                    || !call.isReady()) {
                return;
            }
            GenerationEvent.Builder event = GenerationEvent.newBuilder();
            Heartbeat.Builder beat =
                    event.getPrefilledBuilder().getHeartbeatBuilder().setReason(reason);
            GenerationRun current = run;
            if (current != null) {
                int inPool = current.poolQueuePosition();
                beat.setQueuePosition(inPool > 0 ? inPool : current.accountQueuePosition());
                if (inPool > 0) {
                    current.loadPercent().ifPresent(beat::setLoadPercent);
                }
            }
            // A change is sent early, since a client with a fallback leaves if it sees no progress.
            if (silentMillis >= pingMillis || !beat.build().equals(lastHeartbeat)) {
                lastHeartbeatMillis = millis;
                lastHeartbeat = beat.build();
                call.onNext(event.build());
            }
        }

        private void onReady() {
            GenerationRun current = run;
            if (current != null && nextPending.compareAndSet(true, false)) {
                current.requestNext();
            }
        }

        private void onCancelled() {
            GenerationRun current = run;
            if (current != null) {
                current.cancel();
            }
        }
    }
}
