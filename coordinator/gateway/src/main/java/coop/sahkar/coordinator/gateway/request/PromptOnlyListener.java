package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;

/**
 * Suppresses the generated output for a client that asked only about the prompt ({@code max_tokens:
 * 0}).
 */
final class PromptOnlyListener extends ForwardingListener {
    PromptOnlyListener(GenerationListener delegate) {
        super(delegate);
    }

    @Override
    public void onEvent(GenerationEvent event) {
        GenerationEvent.Builder builder = event.toBuilder();
        if (event.hasDelta()) {
            builder.setDelta(Delta.newBuilder().setPosition(event.getDelta().getPosition()));
        } else if (event.hasFinished()) {
            builder.getFinishedBuilder()
                    .setCompletionTokens(0)
                    .setStop("")
                    .setReason(FinishReason.FINISH_REASON_LENGTH);
        }
        super.onEvent(builder.build());
    }
}
