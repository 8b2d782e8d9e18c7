package coop.sahkar.coordinator.gateway.request;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;

/**
 * Implements {@code echo}, which returns the prompt before its completion. To get the prompt's
 * logprobs, generation starts from the first prompt token and the remaining ones are forced; the
 * client sees them as prompt tokens.
 *
 * @param text the text to prepend to the model's output
 * @param withLogprob whether that text is a token that needs a logprobs entry, which is null
 *     because nothing precedes it
 * @param forcedTokens the number of prompt tokens that the model is forced to generate
 */
public record Echo(String text, boolean withLogprob, int forcedTokens) {
    /** Wraps a listener so that it also receives the prompt. */
    GenerationListener wrap(GenerationListener listener) {
        return new EchoListener(listener);
    }

    private final class EchoListener extends ForwardingListener {
        private boolean textSent;
        private int forcedLeft = forcedTokens;

        EchoListener(GenerationListener listener) {
            super(listener);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            GenerationEvent.Builder builder = event.toBuilder();
            switch (event.getEventCase()) {
                case STARTED ->
                        builder.getStartedBuilder()
                                .setPromptTokens(
                                        event.getStarted().getPromptTokens() + forcedTokens);
                case DELTA -> builder.setDelta(withEcho(event.getDelta()));
                case FINISHED -> {
                    Finished finished = event.getFinished();
                    builder.getFinishedBuilder()
                            .setPromptTokens(finished.getPromptTokens() + forcedTokens)
                            .setCompletionTokens(
                                    Math.max(0, finished.getCompletionTokens() - forcedTokens));
                }
                case PREFILLED, FAILED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            super.onEvent(builder.build());
        }

        private Delta withEcho(Delta delta) {
            Delta.Builder builder = delta.toBuilder();
            if (!textSent) {
                textSent = true;
                builder.setText(text + delta.getText());
                if (withLogprob) {
                    builder.addChances(
                            0,
                            TokenChances.newBuilder()
                                    .addChances(
                                            TokenChance.newBuilder()
                                                    .setPiece(ByteString.copyFromUtf8(text))
                                                    .setLogProbability(Float.NaN)));
                }
            }
            int echoed = Math.min(forcedLeft, delta.getTokensCount());
            forcedLeft -= echoed;
            return builder.clearTokens()
                    .addAllTokens(delta.getTokensList().subList(echoed, delta.getTokensCount()))
                    .build();
        }
    }
}
