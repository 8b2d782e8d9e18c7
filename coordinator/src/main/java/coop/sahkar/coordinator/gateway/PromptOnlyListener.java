package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;

/** Keeps from a reader what the model says: he wants to hear of the prompt alone. */
final class PromptOnlyListener extends ForwardingListener {
    PromptOnlyListener(GenerationListener reader) {
        super(reader);
    }

    @Override
    public void event(GenerationEvent event) {
        GenerationEvent.Builder changed = event.toBuilder();
        if (event.hasDelta()) {
            changed.setDelta(Delta.newBuilder().setPosition(event.getDelta().getPosition()));
        } else if (event.hasFinished()) {
            changed.getFinishedBuilder()
                    .setCompletionTokens(0)
                    .setStop("")
                    .setReason(FinishReason.FINISH_REASON_LENGTH);
        }
        super.event(changed.build());
    }
}
