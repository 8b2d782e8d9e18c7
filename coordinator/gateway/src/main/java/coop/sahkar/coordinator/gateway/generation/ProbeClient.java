package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.audit.ProbeRunner;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationStateMachine.Checkpoint;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.SamplingMessage;
import io.grpc.Deadline;
import io.grpc.Status;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.random.RandomGenerator;

/**
 * Sends probes to heads with the same calls and tickets as user requests. They earn no credits, or
 * an idle pool would. A generation whose route needs repair is discarded, and user requests take
 * priority.
 */
public final class ProbeClient implements ProbeRunner {
    static final int MAX_TOKENS = 4;

    private static final String PROMPT = "Once upon a time";
    private static final int TIMEOUT_SECONDS = 60;

    private final GenerationRunner runner;
    private final RandomGenerator random;

    public ProbeClient(GenerationRunner runner, RandomGenerator random) {
        this.runner = runner;
        this.random = random;
    }

    @Override
    public boolean responds(String modelId) throws InterruptedException {
        if (runner.admission().queuedCount() > 0) {
            return false;
        }

        GenerateRequest request = request(modelId);
        RouteQuery routeRequest =
                RouteQuery.newSession(request.getModel(), RequestRules.positionsToReserve(request))
                        .withKv(new KvTerms(RequestRules.estimatePromptTokens(request), 1, 0));
        return AdmissionController.selectRoute(runner.pool().routes(), routeRequest)
                        instanceof RouteResult.Found(var route)
                && ask(route.ticket(), request);
    }

    private GenerateRequest request(String modelId) {
        GenerateRequest.Builder request =
                GenerateRequest.newBuilder()
                        .setModel(modelId)
                        .setPrompt(PROMPT)
                        .setMaxTokens(MAX_TOKENS)
                        .setRequestId(RequestIds.generate())
                        .setSampling(SamplingMessage.newBuilder().setTemperature(0));
        return RequestRules.withSamplingDefaults(request.build(), random.nextLong());
    }

    private boolean ask(SealedTicket ticket, GenerateRequest request) throws InterruptedException {
        RouteStage head = ticket.ticket().head();
        Collector collector = new Collector();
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
            return collector.completed.get(timeoutSeconds, TimeUnit.SECONDS);
        } catch (IllegalArgumentException
                | IllegalStateException
                | ExecutionException unreachable) {
            return false;
        } catch (TimeoutException timeout) {
            call.cancel("it took too long");
            return false;
        } finally {
            runner.pool().routes().release(ticket.ticket());
        }
    }

    /** Awaits the end of one generation. The callbacks of one stream are serialized. */
    private static final class Collector implements HeadCall.Receiver {
        private final CompletableFuture<Boolean> completed = new CompletableFuture<>();
        private int tokens;

        @Override
        public void onEvent(HeadCall call, GenerationEvent event) {
            if (event.hasRerouted()) {
                abort(call, "its route was repaired");
            } else if (event.hasFailed()) {
                abort(call, event.getFailed().getProblem().getMessage());
            } else if (event.hasFinished()) {
                completed.complete(true);
            } else {
                tokens += event.getDelta().getTokensCount();
                if (tokens > MAX_TOKENS) {
                    abort(call, call.workerId() + " sent more tokens than requested");
                } else {
                    call.requestNext();
                }
            }
        }

        private void abort(HeadCall call, String reason) {
            completed.complete(false);
            call.cancel(reason);
        }

        @Override
        public void onClose(HeadCall call, Status status) {
            completed.complete(false);
        }
    }
}
