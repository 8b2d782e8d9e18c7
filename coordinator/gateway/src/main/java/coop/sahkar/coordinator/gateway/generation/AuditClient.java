package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.audit.ProbeRequest;
import coop.sahkar.coordinator.audit.ProbeResult;
import coop.sahkar.coordinator.audit.ProbeRunner;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import io.grpc.Deadline;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.random.RandomGenerator;

/**
 * Sends audit requests to heads with the same calls, tickets and parameters as user requests, so
 * that workers cannot tell them apart. They earn no credits, or an idle pool would. A generation
 * whose route needs repair is discarded, and user requests take priority.
 */
public final class AuditClient implements ProbeRunner {
    private static final int TIMEOUT_SECONDS = 60;

    /** The generated token and its closest alternatives. */
    private static final int TIE_LOGPROBS = 5;

    /** Rounding reorders tokens whose logits are closer than this. */
    private static final double TIE_MARGIN = 0.5;

    private final GenerationRunner runner;
    private final RandomGenerator random;

    public AuditClient(GenerationRunner runner, RandomGenerator random) {
        this.runner = runner;
        this.random = random;
    }

    @Override
    public ProbeResult run(
            ProbeRequest question, Collection<String> avoid, Collection<String> prefer)
            throws InterruptedException {
        return run(request(question, 0), avoid, prefer, new ArrayList<>());
    }

    @Override
    public boolean isNearTie(
            ProbeRequest question,
            Collection<String> avoid,
            Collection<String> prefer,
            List<Integer> tokens)
            throws InterruptedException {
        List<List<TokenChance>> logprobs = new ArrayList<>();
        return run(request(question, TIE_LOGPROBS), avoid, prefer, logprobs)
                        instanceof ProbeResult.Completed
                && isNearTie(logprobs, tokens);
    }

    /** Each element of {@code logprobs} is a generated token, followed by the top tokens. */
    static boolean isNearTie(List<List<TokenChance>> logprobs, List<Integer> tokens) {
        for (int i = 0; i < Math.min(logprobs.size(), tokens.size()); i++) {
            TokenChance best = logprobs.get(i).getFirst();
            int token = tokens.get(i);
            if (best.getToken() != token) {
                return logprobs.get(i).stream()
                        .anyMatch(other ->
                                other.getToken() == token
                                        && best.getLogProbability() - other.getLogProbability()
                                                < TIE_MARGIN);
            }
        }
        return false;
    }

    private ProbeResult run(
            GenerateRequest request,
            Collection<String> avoid,
            Collection<String> prefer,
            List<List<TokenChance>> logprobs)
            throws InterruptedException {
        if (runner.admission().queuedCount() > 0) {
            return new ProbeResult.Failed("user requests are queued");
        }

        RouteQuery routeRequest =
                new RouteQuery(
                                request.getModel(),
                                RequestRules.positionsToReserve(request),
                                Set.copyOf(avoid),
                                prefer.stream().map(PreferredStage::required).toList(),
                                null,
                                0,
                                "",
                                Map.of(),
                                List.of(),
                                KvTerms.FIXED)
                        .withKv(new KvTerms(RequestRules.estimatePromptTokens(request), 1, 0));
        return switch (AdmissionController.selectRoute(runner.pool().routes(), routeRequest)) {
            case RouteResult.Found(var route) -> ask(route.ticket(), request, logprobs);
            case RouteResult.NoRoute(var problem, var _)
                    when problem.kind() == Problem.Kind.MODEL_INCOMPLETE ->
                    new ProbeResult.NoRoute();
            case RouteResult.NoRoute(var problem, var _) ->
                    new ProbeResult.Failed(problem.message());
        };
    }

    private GenerateRequest request(ProbeRequest question, int logprobs) {
        GenerateRequest.Builder request =
                GenerateRequest.newBuilder()
                        .setModel(question.modelId())
                        .setMaxTokens(question.maxTokens())
                        .setRequestId(RequestIds.generate())
                        .setSampling(
                                SamplingMessage.newBuilder()
                                        .setTemperature(question.seed() == 0 ? 0 : 1)
                                        .setChances(logprobs)
                                        .setSeed(question.seed()));
        if (question.chat()) {
            request.setChat(
                    Chat.newBuilder()
                            .addMessages(
                                    ChatMessage.newBuilder()
                                            .setRole("user")
                                            .setContent(question.prompt())));
        } else {
            request.setPrompt(question.prompt());
        }
        return RequestRules.withSamplingDefaults(request.build(), random.nextLong());
    }

    private ProbeResult ask(
            SealedTicket ticket, GenerateRequest request, List<List<TokenChance>> logprobs)
            throws InterruptedException {
        RouteStage head = ticket.ticket().head();
        Collector collector = new Collector(ticket, request, logprobs);
        HeadCall call =
                new HeadCall(head.workerId(), runner.address(head), collector, runner.time());
        long timeoutSeconds = runner.time().stretch(TIMEOUT_SECONDS);
        try {
            call.start(
                    runner.heads().get(call.workerId(), call.endpoint()),
                    HeadRequests.run(
                            ticket,
                            request,
                            new Checkpoint(List.of(), 0, ticket.ticket().epoch()),
                            runner.time().unixMillis(),
                            runner.pool().sessionCacheMillis()),
                    Deadline.after(timeoutSeconds, TimeUnit.SECONDS));
            call.requestNext();
            return collector.reply.get(timeoutSeconds, TimeUnit.SECONDS);
        } catch (IllegalArgumentException
                | IllegalStateException
                | ExecutionException unreachable) {
            return new ProbeResult.Failed(head.workerId() + " cannot be reached");
        } catch (TimeoutException timeout) {
            call.cancel("it took too long");
            return new ProbeResult.Failed(head.workerId() + " took too long");
        } finally {
            runner.pool().routes().release(ticket.ticket());
        }
    }

    /** Collects one completion. The callbacks of one stream are serialized. */
    private static final class Collector implements HeadCall.Receiver {
        private final CompletableFuture<ProbeResult> reply = new CompletableFuture<>();
        private final List<Integer> tokens = new ArrayList<>();
        private final StringBuilder text = new StringBuilder();
        private final List<String> workers;
        private final int maxTokens;
        private final int promptTokens;

        private final List<List<TokenChance>> logprobs;

        Collector(SealedTicket ticket, GenerateRequest request, List<List<TokenChance>> logprobs) {
            this.logprobs = logprobs;
            workers = ticket.ticket().stages().stream().map(RouteStage::workerId).toList();
            maxTokens = request.getMaxTokens();
            promptTokens = RequestRules.estimatePromptTokens(request);
        }

        @Override
        public void onEvent(HeadCall call, GenerationEvent event) {
            if (event.hasRerouted()) {
                abort(call, "its route was repaired");
            } else if (event.hasFailed()) {
                abort(call, event.getFailed().getProblem().getMessage());
            } else if (event.hasFinished()) {

                reply.complete(
                        new ProbeResult.Completed(workers, promptTokens, tokens, text.toString()));
            } else {

                tokens.addAll(event.getDelta().getTokensList());
                text.append(event.getDelta().getText());
                event.getDelta().getChancesList().stream()
                        .map(TokenChances::getChancesList)
                        .filter(top -> !top.isEmpty())
                        .limit(maxTokens)
                        .forEach(logprobs::add);
                if (tokens.size() > maxTokens) {
                    abort(call, call.workerId() + " sent more tokens than requested");
                } else {
                    call.requestNext();
                }
            }
        }

        private void abort(HeadCall call, String reason) {
            reply.complete(new ProbeResult.Failed(reason));
            call.cancel(reason);
        }

        @Override
        public void onClose(HeadCall call, Status status) {
            reply.complete(
                    new ProbeResult.Failed(
                            call.workerId() + " aborted the call: " + SpokenStatus.of(status)));
        }
    }
}
