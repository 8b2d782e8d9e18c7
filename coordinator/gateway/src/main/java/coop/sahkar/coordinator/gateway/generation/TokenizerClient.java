package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningSwitch;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Makes the head calls that need no session: tokenize and detokenize. It selects a route to find a
 * head and releases it immediately; the route's ticket authenticates the call.
 */
public final class TokenizerClient {
    private final GenerationRunner runner;

    public TokenizerClient(GenerationRunner runner) {
        this.runner = runner;
    }

    /** Combines futures into one list of results, in order. */
    public static <T> CompletableFuture<List<T>> allOf(List<CompletableFuture<T>> futures) {
        return CompletableFuture.allOf(futures.toArray(CompletableFuture[]::new))
                .thenApply(_ -> futures.stream().map(CompletableFuture::join).toList());
    }

    /** Resolves a model name or alias to its id; returns an unknown name unchanged. */
    public String modelId(String name) {
        return runner.models().resolveId(name).orElse(name);
    }

    public CompletableFuture<TokenizeReply> tokenize(
            String model, Caller caller, TokenizeRequest.Builder request) {
        return awaitRoute(model, caller, request.getChat())
                .thenCompose(route -> tokenize(route, request))
                .thenApply(reply ->
                        reply.hasProblem()
                                ? reply.toBuilder()
                                        .setProblem(runner.render(reply.getProblem(), caller))
                                        .build()
                                : reply);
    }

    /** Tokenizes at the head of a route from {@link #awaitRoute}. An error may name workers. */
    public CompletableFuture<TokenizeReply> tokenize(
            RouteResult route, TokenizeRequest.Builder request) {
        if (request.hasChat() && route instanceof RouteResult.Found(var found)) {
            ModelDefaultsStatus model = runner.pool().defaults(found.ticket().ticket().modelId());
            request.setChat(
                    ReasoningSwitch.withDefaults(
                            withoutPixels(request.getChat()),
                            ModelDefaults.of(model.getValuesMap()),
                            model));
        }
        return call(
                route,
                reply -> reply.hasProblem() ? reply.getProblem() : null,
                problem -> TokenizeReply.newBuilder().setProblem(Wire.toWire(problem)).build(),
                (head, future) ->
                        head.stub().tokenize(request.setTicket(head.ticket()).build(), future));
    }

    /** Returns a chat whose images have only their dimensions, which determine their tokens. */
    public static Chat withoutPixels(Chat chat) {
        if (!Capabilities.hasImages(chat)) {
            return chat;
        }
        Chat.Builder stripped = chat.toBuilder();
        for (ChatMessage.Builder message : stripped.getMessagesBuilderList()) {
            message.getImagesBuilderList().forEach(image -> image.getPixelsBuilder().clearData());
        }
        return stripped.build();
    }

    public CompletableFuture<DetokenizeReply> detokenize(
            String model, Caller caller, DetokenizeRequest.Builder request) {
        return awaitRoute(model, caller)
                .thenCompose(route ->
                        call(
                                route,
                                reply -> reply.hasProblem() ? reply.getProblem() : null,
                                problem ->
                                        DetokenizeReply.newBuilder()
                                                .setProblem(
                                                        runner.render(Wire.toWire(problem), caller))
                                                .build(),
                                (head, future) ->
                                        head.stub()
                                                .detokenize(
                                                        request.setTicket(head.ticket()).build(),
                                                        future)));
    }

    /**
     * Returns a route for any number of calls; waits in the admission queue while the pool is full
     * or loads the model.
     */
    public CompletableFuture<RouteResult> awaitRoute(String model, Caller caller) {
        return awaitRoute(model, caller, Chat.getDefaultInstance());
    }

    /**
     * Like {@link #awaitRoute(String, Caller)}; the head can count the tokens of this chat's images
     * and tools.
     */
    public CompletableFuture<RouteResult> awaitRoute(String model, Caller caller, Chat chat) {
        RouteResult immediate = selectRoute(model, caller.servedBy(), chat);
        if (!(immediate instanceof RouteResult.NoRoute(Problem problem, var outlook))
                || (problem.kind() != Problem.Kind.OVERLOADED && !outlook.isWorthWaiting(false))) {
            return CompletableFuture.completedFuture(immediate);
        }
        CompletableFuture<RouteResult> admitted = new CompletableFuture<>();
        AdmissionController.Applicant applicant = admitted::complete;
        runner.admission(caller)
                .enqueue(
                        applicant,
                        Flow.of(caller, Workload.INTERACTIVE),
                        query(model, caller.servedBy(), chat));
        return admitted.thenApply(route -> {
            release(route);
            runner.admission(caller).release(applicant);
            return route;
        });
    }

    /** A route for any number of questions, or why there is none right now. */
    public RouteResult selectRoute(String model, List<String> servedBy, Chat chat) {
        RouteResult route = runner.pool().routes().select(query(model, servedBy, chat));
        release(route);
        return route;
    }

    private RouteQuery query(String model, List<String> servedBy, Chat chat) {
        return RouteQuery.newSession(modelId(model), 1)
                .withServedBy(servedBy)
                .withNeeds(Capability.neededBy(GenerateRequest.newBuilder().setChat(chat).build()));
    }

    private void release(RouteResult route) {
        if (route instanceof RouteResult.Found(var found)) {
            runner.pool().routes().release(found.ticket().ticket());
        }
    }

    private record Head(HeadGrpc.HeadStub stub, SignedTicket ticket) {}

    private <A> CompletableFuture<A> call(
            RouteResult routeResult,
            Function<A, coop.sahkar.proto.v1.@Nullable Problem> errorOf,
            Function<Problem, A> toErrorReply,
            BiConsumer<Head, StreamObserver<A>> rpc) {
        CompletableFuture<A> future = new CompletableFuture<>();
        switch (routeResult) {
            case RouteResult.NoRoute(Problem problem, var _) ->
                    future.complete(toErrorReply.apply(problem));
            case RouteResult.Found(var route) -> {
                SealedTicket ticket = route.ticket();
                RouteStage stage = ticket.ticket().head();
                ReplyObserver<A> observer =
                        new ReplyObserver<>(stage.workerId(), future, errorOf, toErrorReply);
                try {
                    rpc.accept(head(stage, ticket), observer);
                } catch (IllegalArgumentException | IllegalStateException unreachable) {
                    observer.onError(Status.UNAVAILABLE.asRuntimeException());
                }
            }
        }
        return future;
    }

    private Head head(RouteStage stage, SealedTicket ticket) {
        HeadGrpc.HeadStub stub =
                HeadGrpc.newStub(runner.heads().get(stage.workerId(), runner.address(stage)))
                        .withDeadlineAfter(
                                runner.time().stretch(GatewayLimits.TOKENIZE_TIMEOUT_MILLIS),
                                TimeUnit.MILLISECONDS)
                        .withMaxInboundMessageSize(Limits.MAX_TOKENIZED_BYTES);
        return new Head(stub, HeadRequests.toWire(ticket));
    }

    /** Completes a future with the reply, or with an error reply. */
    private record ReplyObserver<A>(
            String worker,
            CompletableFuture<A> future,
            Function<A, coop.sahkar.proto.v1.@Nullable Problem> errorOf,
            Function<Problem, A> toErrorReply)
            implements StreamObserver<A> {
        @Override
        public void onNext(A value) {
            var error = errorOf.apply(value);
            future.complete(
                    error == null
                            ? value
                            : toErrorReply.apply(
                                    Problems.reportedBy(worker, Wire.fromWire(error))));
        }

        @Override
        public void onError(Throwable failure) {
            Problem problem = Problems.fromStatus(Status.fromThrowable(failure), worker);
            future.complete(toErrorReply.apply(problem));
        }

        @Override
        public void onCompleted() {
            future.complete(toErrorReply.apply(Problems.workerLost(worker, "sent no response")));
        }
    }
}
