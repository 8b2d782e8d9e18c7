package coop.sahkar.coordinator.gateway.generation;

import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.DistributionSummary;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.opentelemetry.api.GlobalOpenTelemetry;
import io.opentelemetry.api.trace.Tracer;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/**
 * The gateway's Prometheus metrics. Labels are low-cardinality (HTTP routes, statuses, failure
 * kinds) and never contain caller input. Requests and tokens also count towards the pool's totals.
 * Thread-safe.
 */
public final class GatewayMetrics {
    private static final Duration[] FIRST_TOKEN_BUCKETS =
            seconds(.05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60);
    private static final Duration[] NEXT_TOKEN_BUCKETS =
            seconds(.005, .01, .02, .05, .1, .2, .5, 1, 2, 5);
    private static final Duration[] REQUEST_BUCKETS = seconds(.01, .1, .5, 1, 5, 10, 30, 60, 300);

    private static final double[] TOKEN_BUCKETS = {
        1, 4, 16, 64, 256, 1024, 4096, 16_384, 65_536, 262_144
    };

    private final Time time;
    private final Dashboard dashboard;
    private final PrometheusMeterRegistry registry =
            new PrometheusMeterRegistry(PrometheusConfig.DEFAULT);
    private final Counter promptTokens =
            Counter.builder("sahkar.tokens.prompt")
                    .description("Tokens of the prompts of finished generations")
                    .register(registry);
    private final Counter completionTokens =
            Counter.builder("sahkar.tokens.completion")
                    .description("Tokens generated and delivered to clients")
                    .register(registry);
    private final Counter refusedPeers =
            Counter.builder("sahkar.peers.refused")
                    .description("Connections and calls refused for lack of a valid certificate")
                    .register(registry);

    private final Timer firstToken =
            Timer.builder("sahkar.generation.first.token")
                    .description("Time from a request to its first token")
                    .serviceLevelObjectives(FIRST_TOKEN_BUCKETS)
                    .register(registry);
    private final Timer nextToken =
            Timer.builder("sahkar.generation.next.token")
                    .description("Time between the tokens of one generation")
                    .serviceLevelObjectives(NEXT_TOKEN_BUCKETS)
                    .register(registry);

    /** A no-op unless the OpenTelemetry agent is loaded. */
    private static final Tracer TRACER = GlobalOpenTelemetry.getTracer("coop.sahkar.gateway");

    /** Attribute names from OpenTelemetry's generative AI conventions. */
    private static final String OPERATION = "gen_ai.operation.name";

    private static final String MODEL = "gen_ai.response.model";
    private static final String PROVIDER = "gen_ai.provider.name";
    private static final String SAHKAR = "sahkar";

    public GatewayMetrics(GatewayPool pool, GenerationRunner runner) {
        this.time = pool.time();
        this.dashboard = pool.dashboard();
        Gauge.builder(
                        "sahkar.generations.running",
                        runner.admission(),
                        AdmissionController::admittedCount)
                .description("Generations running through this coordinator")
                .register(registry);
        Gauge.builder(
                        "sahkar.generations.waiting",
                        runner.admission(),
                        AdmissionController::queuedCount)
                .description("Requests in this coordinator's admission queue")
                .register(registry);
        Gauge.builder(
                        "sahkar.generations.throttled",
                        runner.concurrency(),
                        ConcurrencyLimiter::queuedCount)
                .description(
                        "Generations that wait because their account is at its concurrency limit")
                .register(registry);
        registerAuditCounters(pool.auditCounts());
        registry.getPrometheusRegistry().register(() -> PoolMetrics.of(pool));
    }

    private void registerAuditCounters(AuditCounts audits) {
        registerAuditCounter("agreed", audits, AuditCounts::agreed);
        registerAuditCounter("outvoted", audits, AuditCounts::outvoted);
        registerAuditCounter("open", audits, AuditCounts::inconclusive);
    }

    private void registerAuditCounter(
            String outcome, AuditCounts audits, ToDoubleFunction<AuditCounts> count) {
        FunctionCounter.builder("sahkar.audits", audits, count)
                .description("Worker audits by outcome, while this coordinator was the leader")
                .tag("outcome", outcome)
                .register(registry);
    }

    /** Adds the metrics of another component. */
    public void register(MeterBinder binder) {
        binder.bindTo(registry);
    }

    /** Counts a call rejected because its peer is not authorized. */
    public void recordRefusedPeer() {
        refusedPeers.increment();
    }

    /** Returns the metrics in the Prometheus text format. */
    public String scrape() {
        return registry.scrape();
    }

    /** Delegates a request and records its status and duration. */
    public HttpResponse serveAndMeasure(
            HttpService delegate, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        var _ =
                context.log()
                        .whenComplete()
                        .thenAccept(log ->
                                completed(
                                        context.config().route().patternString(),
                                        log.responseStatus().code(),
                                        log.totalDurationNanos()));
        return delegate.serve(context, request);
    }

    private void completed(String route, int status, long nanos) {
        Timer.builder("sahkar.http.requests")
                .description("HTTP requests by route and status")
                .tag("route", route)
                .tag("status", Integer.toString(status))
                .serviceLevelObjectives(REQUEST_BUCKETS)
                .register(registry)
                .record(nanos, TimeUnit.NANOSECONDS);
    }

    /** Wraps a listener to record metrics and a trace for its generation. */
    public GenerationListener measured(GenerateRequest request, GenerationListener listener) {
        String operation = operation(request);
        return new MeasuredListener(
                operation, new TracedGeneration(TRACER, operation, request, listener));
    }

    private static String operation(GenerateRequest request) {
        if (request.getSampling().getEmbedding()) {
            return "embeddings";
        }
        return request.hasChat() ? "chat" : "text_completion";
    }

    private Timer timer(String name, String description, Duration[] buckets, String... tags) {
        return Timer.builder(name)
                .description(description)
                .tags(PROVIDER, SAHKAR)
                .tags(tags)
                .serviceLevelObjectives(buckets)
                .register(registry);
    }

    private void recordUsage(String operation, String model, String type, int tokens) {
        DistributionSummary.builder("gen_ai.client.token.usage")
                .description("Tokens of one operation, as reported to its caller")
                .tags(PROVIDER, SAHKAR, OPERATION, operation, MODEL, model)
                .tag("gen_ai.token.type", type)
                .serviceLevelObjectives(TOKEN_BUCKETS)
                .register(registry)
                .record(tokens);
    }

    private void recordOutcome(String outcome) {
        dashboard.count(new ActivityHistory.Bucket(1, 0, 0), time.unixMillis());
        Counter.builder("sahkar.generations.ended")
                .description("Generations by outcome")
                .tag("outcome", outcome)
                .register(registry)
                .increment();
    }

    private static Duration[] seconds(double... bounds) {
        Duration[] durations = new Duration[bounds.length];
        for (int i = 0; i < bounds.length; i++) {
            durations[i] = Duration.ofMillis(Math.round(bounds[i] * 1_000));
        }
        return durations;
    }

    /** Records the latency, token counts and outcome of one generation. */
    private final class MeasuredListener extends ForwardingListener {
        private final String operation;
        private final long startNanos = time.nanoTime();
        private String model = "";
        private @Nullable Timer perToken;
        private long lastNanos;

        MeasuredListener(String operation, GenerationListener listener) {
            super(listener);
            this.operation = operation;
        }

        @Override
        public void onEvent(GenerationEvent event) {
            switch (event.getEventCase()) {
                case DELTA -> recordTokens(event.getDelta().getTokensCount());
                case FINISHED -> {
                    promptTokens.increment(event.getFinished().getPromptTokens());
                    recordOutcome("finished");
                    recordUsage(operation, model, "input", event.getFinished().getPromptTokens());
                    recordUsage(
                            operation, model, "output", event.getFinished().getCompletionTokens());
                    recordDuration("");
                }
                case FAILED -> {
                    String outcome = Problems.label(event.getFailed());
                    recordOutcome(outcome);
                    recordDuration(outcome);
                }
                case STARTED -> model = event.getStarted().getModelId();
                case PREFILLED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            super.onEvent(event);
        }

        @Override
        public void onAbandoned() {
            recordOutcome("abandoned");
            recordDuration("abandoned");
            super.onAbandoned();
        }

        /**
         * Records the request's duration.
         *
         * @param error the failure label; empty on success
         */
        private void recordDuration(String error) {
            timer(
                            "gen_ai.server.request.duration",
                            "Time from a request to the end of its response",
                            REQUEST_BUCKETS,
                            OPERATION,
                            operation,
                            MODEL,
                            model,
                            "error.type",
                            error)
                    .record(time.nanoTime() - startNanos, TimeUnit.NANOSECONDS);
        }

        private Timer generationTimer(String name, String description, Duration[] buckets) {
            return timer(name, description, buckets, OPERATION, operation, MODEL, model);
        }

        private void recordTokens(int count) {
            if (count == 0) {
                return;
            }
            long now = time.nanoTime();
            completionTokens.increment(count);
            dashboard.count(new ActivityHistory.Bucket(0, count, 0), time.unixMillis());
            if (lastNanos == 0) {
                firstToken.record(now - startNanos, TimeUnit.NANOSECONDS);
                generationTimer(
                                "gen_ai.server.time_to_first_token",
                                "Time from a request to its first token",
                                FIRST_TOKEN_BUCKETS)
                        .record(now - startNanos, TimeUnit.NANOSECONDS);
            } else {
                nextToken.record((now - lastNanos) / count, TimeUnit.NANOSECONDS);
                Timer perTokenTimer = perToken;
                if (perTokenTimer == null) {
                    perTokenTimer =
                            generationTimer(
                                    "gen_ai.server.time_per_output_token",
                                    "Time between the tokens of one response",
                                    NEXT_TOKEN_BUCKETS);
                    perToken = perTokenTimer;
                }
                perTokenTimer.record((now - lastNanos) / count, TimeUnit.NANOSECONDS);
            }
            lastNanos = now;
        }
    }
}
