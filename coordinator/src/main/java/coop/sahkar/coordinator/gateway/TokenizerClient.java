package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.HeadGrpc;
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

/**
 * Asks heads what needs no session: a route is drawn to find one and given back at once; its ticket
 * proves who asks.
 */
final class TokenizerClient {
    private final GenerationRunner runner;

    TokenizerClient(GenerationRunner runner) {
        this.runner = runner;
    }

    /** The answers to several questions, in their order. */
    static <T> CompletableFuture<List<T>> all(List<CompletableFuture<T>> answers) {
        return CompletableFuture.allOf(answers.toArray(CompletableFuture[]::new))
                .thenApply(_ -> answers.stream().map(CompletableFuture::join).toList());
    }

    /** The id of a model, whatever its caller calls it. */
    String modelId(String named) {
        return runner.models().id(named).orElse(named);
    }

    CompletableFuture<TokenizeReply> tokenize(String model, TokenizeRequest.Builder request) {
        return tokenize(draw(model), request);
    }

    /** Asks the head of a route from {@link #awaitRoute}. */
    CompletableFuture<TokenizeReply> tokenize(RouteResult route, TokenizeRequest.Builder request) {
        return ask(
                route,
                problem -> TokenizeReply.newBuilder().setProblem(Wire.toWire(problem)).build(),
                (head, answer) ->
                        head.stub().tokenize(request.setTicket(head.ticket()).build(), answer));
    }

    CompletableFuture<DetokenizeReply> detokenize(String model, DetokenizeRequest.Builder request) {
        return ask(
                draw(model),
                problem -> DetokenizeReply.newBuilder().setProblem(Wire.toWire(problem)).build(),
                (head, answer) ->
                        head.stub().detokenize(request.setTicket(head.ticket()).build(), answer));
    }

    /** A route for any number of questions; waits in the admission queue while the pool is full. */
    CompletableFuture<RouteResult> awaitRoute(String model, String account) {
        RouteResult now = draw(model);
        if (!(now instanceof RouteResult.NoRoute(Problem problem, var _))
                || problem.kind() != Problem.Kind.OVERLOADED) {
            return CompletableFuture.completedFuture(now);
        }
        CompletableFuture<RouteResult> admitted = new CompletableFuture<>();
        AdmissionController.Applicant applicant = admitted::complete;
        runner.admission().enter(applicant, account, RouteQuery.fresh(modelId(model), 1));
        return admitted.thenApply(route -> {
            release(route);
            runner.admission().left(applicant);
            return route;
        });
    }

    /** A route for any number of questions, or why there is none right now. */
    RouteResult draw(String model) {
        RouteResult route = runner.routes().draw(RouteQuery.fresh(modelId(model), 1));
        release(route);
        return route;
    }

    private void release(RouteResult route) {
        if (route instanceof RouteResult.Found(var found)) {
            runner.routes().release(found.ticket().ticket());
        }
    }

    private record Head(HeadGrpc.HeadStub stub, SignedTicket ticket) {}

    private <A> CompletableFuture<A> ask(
            RouteResult drawn,
            Function<Problem, A> refusal,
            BiConsumer<Head, StreamObserver<A>> question) {
        CompletableFuture<A> answer = new CompletableFuture<>();
        switch (drawn) {
            case RouteResult.NoRoute(Problem problem, var _) ->
                    answer.complete(refusal.apply(problem));
            case RouteResult.Found(var route) -> {
                SealedTicket ticket = route.ticket();
                RouteStage stage = ticket.ticket().head();
                ReplyObserver<A> reply = new ReplyObserver<>(stage.workerId(), answer, refusal);
                try {
                    question.accept(head(stage, ticket), reply);
                } catch (IllegalArgumentException | IllegalStateException unreachable) {
                    reply.onError(Status.UNAVAILABLE.asRuntimeException());
                }
            }
        }
        return answer;
    }

    private Head head(RouteStage stage, SealedTicket ticket) {
        HeadGrpc.HeadStub stub =
                HeadGrpc.newStub(runner.heads().to(stage.workerId(), runner.address(stage)))
                        .withDeadlineAfter(
                                runner.time().stretch(GatewayLimits.TOKENIZE_MILLIS),
                                TimeUnit.MILLISECONDS)
                        .withMaxInboundMessageSize(Limits.MAX_TOKENIZED_BYTES);
        return new Head(stub, HeadRequests.signed(ticket));
    }

    /** Hears one answer, or why there is none. */
    private record ReplyObserver<A>(
            String worker, CompletableFuture<A> answer, Function<Problem, A> refusal)
            implements StreamObserver<A> {
        @Override
        public void onNext(A value) {
            answer.complete(value);
        }

        @Override
        public void onError(Throwable failure) {
            Problem problem = Problems.ofStatus(Status.fromThrowable(failure), worker);
            answer.complete(refusal.apply(problem));
        }

        @Override
        public void onCompleted() {
            answer.complete(
                    refusal.apply(Problems.lost("Worker %s said nothing.".formatted(worker))));
        }
    }
}
