package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.audit.ProbeRequest;
import coop.sahkar.coordinator.audit.ProbeResult;
import coop.sahkar.coordinator.audit.ProbeRunner;
import coop.sahkar.coordinator.routing.PreferredStage;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.SamplingMessage;
import io.grpc.Deadline;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.random.RandomGenerator;

/**
 * Puts questions of audits to heads, as this gateway puts those of users: same calls, same tickets,
 * same terms, so that no worker can tell them apart. The commons pays. A route that has to be
 * mended on the way counts for nothing, and users go first.
 */
final class AuditClient implements ProbeRunner {
    private static final int TIMEOUT_SECONDS = 60;

    private final GenerationRunner runner;
    private final RandomGenerator random;

    AuditClient(GenerationRunner runner, RandomGenerator random) {
        this.runner = runner;
        this.random = random;
    }

    @Override
    public ProbeResult ask(
            ProbeRequest question, Collection<String> avoid, Collection<String> prefer)
            throws InterruptedException {
        if (runner.waiting() > 0) {
            return new ProbeResult.Failed("users wait for room");
        }
        GenerateRequest request = request(question);
        RouteQuery wish =
                new RouteQuery(
                        question.modelId(),
                        RequestRules.positionsBound(request),
                        Set.copyOf(avoid),
                        prefer.stream().map(worker -> new PreferredStage(worker, null)).toList(),
                        null,
                        0,
                        "");
        return switch (AdmissionController.draw(runner.routes(), wish)) {
            case RouteResult.Found(var route) -> ask(route.ticket(), request);
            case RouteResult.NoRoute(var problem, var _)
                    when problem.kind() == Problem.Kind.MODEL_INCOMPLETE ->
                    new ProbeResult.NoRoute();
            case RouteResult.NoRoute(var problem, var _) ->
                    new ProbeResult.Failed(problem.message());
        };
    }

    private GenerateRequest request(ProbeRequest question) {
        GenerateRequest.Builder request =
                GenerateRequest.newBuilder()
                        .setModel(question.modelId())
                        .setMaxTokens(question.tokens())
                        .setRequestId(RequestIds.made())
                        .setSampling(
                                SamplingMessage.newBuilder()
                                        .setTemperature(question.seed() == 0 ? 0 : 1)
                                        .setSeed(question.seed()));
        if (question.chat()) {
            request.setChat(
                    Chat.newBuilder()
                            .addMessages(
                                    ChatMessage.newBuilder()
                                            .setRole("user")
                                            .setContent(question.text())));
        } else {
            request.setPrompt(question.text());
        }
        return RequestRules.completed(request.build(), random.nextLong());
    }

    private ProbeResult ask(SealedTicket ticket, GenerateRequest request)
            throws InterruptedException {
        RouteStage head = ticket.ticket().head();
        ResumePlan plan = new ResumePlan(runner.patience());
        plan.drawn(ticket.ticket());
        Collector ear = new Collector(ticket, request);
        HeadCall call = new HeadCall(head.workerId(), runner.address(head), ear, runner.time());
        long timeoutSeconds = runner.time().stretch(TIMEOUT_SECONDS);
        try {
            call.start(
                    runner.heads().to(call.workerId(), call.endpoint()),
                    HeadRequests.run(
                            ticket, request, plan, runner.time().unixMillis(), runner.restMillis()),
                    Deadline.after(timeoutSeconds, TimeUnit.SECONDS));
            call.request();
            return ear.reply.get(timeoutSeconds, TimeUnit.SECONDS);
        } catch (IllegalArgumentException | IllegalStateException | ExecutionException lost) {
            return new ProbeResult.Failed(head.workerId() + " cannot be reached");
        } catch (TimeoutException late) {
            call.cancel("it took too long");
            return new ProbeResult.Failed(head.workerId() + " took too long");
        } finally {
            runner.routes().release(ticket.ticket());
        }
    }

    /** Hears one answer. The calls of one stream come one after the other. */
    private final class Collector implements HeadCall.Receiver {
        private final CompletableFuture<ProbeResult> reply = new CompletableFuture<>();
        private final List<Integer> tokens = new ArrayList<>();
        private final StringBuilder text = new StringBuilder();
        private final List<String> workers;
        private final int most;
        private final GenerationMeter meter;

        Collector(SealedTicket ticket, GenerateRequest request) {
            workers = ticket.ticket().stages().stream().map(RouteStage::workerId).toList();
            most = request.getMaxTokens();
            meter = runner.meter("", request);
            meter.along(ticket.ticket());
        }

        @Override
        public void received(HeadCall call, GenerationEvent event) {
            if (event.hasRerouted()) {
                silent(call, "its route was mended");
            } else if (event.hasFailed()) {
                silent(call, event.getFailed().getProblem().getMessage());
            } else if (event.hasFinished()) {
                meter.finished(nowMillis());
                meter.settle();
                reply.complete(new ProbeResult.Completed(workers, tokens, text.toString()));
            } else {
                meter.heard(event, null, nowMillis());
                tokens.addAll(event.getDelta().getTokensList());
                text.append(event.getDelta().getText());
                if (tokens.size() > most) {
                    silent(call, call.workerId() + " said more than it was asked for");
                } else {
                    call.request();
                }
            }
        }

        private void silent(HeadCall call, String why) {
            meter.settle();
            reply.complete(new ProbeResult.Failed(why));
            call.cancel(why);
        }

        @Override
        public void ended(HeadCall call, Status status) {
            if (reply.complete(new ProbeResult.Failed(call.workerId() + " broke off: " + status))) {
                meter.settle();
            }
        }

        private long nowMillis() {
            return runner.time().monotonicMillis();
        }
    }
}
