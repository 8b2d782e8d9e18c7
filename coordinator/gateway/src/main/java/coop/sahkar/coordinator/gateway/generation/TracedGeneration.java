package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import java.util.List;

/**
 * Records a generation as an OpenTelemetry span, following the generative AI conventions. Prompts
 * and completions are never recorded. A no-op unless the OpenTelemetry agent is loaded.
 */
final class TracedGeneration extends ForwardingListener {
    private static final String CANCELLED = "cancelled";
    private static final AttributeKey<List<String>> FINISH_REASONS =
            AttributeKey.stringArrayKey("gen_ai.response.finish_reasons");

    private final String operation;
    private final Span span;

    TracedGeneration(
            Tracer tracer, String operation, GenerateRequest request, GenerationListener listener) {
        super(listener);
        this.operation = operation;
        this.span =
                tracer.spanBuilder(operation)
                        .setSpanKind(SpanKind.INTERNAL)
                        .setAttribute("gen_ai.operation.name", operation)
                        .setAttribute("gen_ai.provider.name", "sahkar")
                        .setAttribute("gen_ai.request.max_tokens", (long) request.getMaxTokens())
                        .setAttribute(
                                "gen_ai.request.temperature",
                                (double) request.getSampling().getTemperature())
                        .setAttribute(
                                "gen_ai.request.top_p", (double) request.getSampling().getTopP())
                        .startSpan();
    }

    @Override
    public void onEvent(GenerationEvent event) {
        switch (event.getEventCase()) {
            case STARTED -> setModel(event.getStarted().getModelId());
            case FINISHED -> finish(event.getFinished());
            case FAILED -> fail(Problems.label(event.getFailed()));
            case DELTA, PREFILLED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
        }
        super.onEvent(event);
    }

    private void setModel(String model) {
        span.updateName(operation + " " + model);
        span.setAttribute("gen_ai.request.model", model);
        span.setAttribute("gen_ai.response.model", model);
    }

    private void finish(Finished finished) {
        boolean truncated = finished.getReason() == FinishReason.FINISH_REASON_LENGTH;
        span.setAttribute(FINISH_REASONS, List.of(truncated ? "length" : "stop"));
        span.setAttribute("gen_ai.usage.input_tokens", (long) finished.getPromptTokens());
        span.setAttribute("gen_ai.usage.output_tokens", (long) finished.getCompletionTokens());
        span.end();
    }

    private void fail(String kind) {
        span.setAttribute("error.type", kind);
        span.setStatus(StatusCode.ERROR);
        span.end();
    }

    @Override
    public void onAbandoned() {
        fail(CANCELLED);
        super.onAbandoned();
    }
}
