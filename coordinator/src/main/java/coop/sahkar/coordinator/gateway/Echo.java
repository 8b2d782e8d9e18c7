package coop.sahkar.coordinator.gateway;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;

/**
 * How a prompt is told before its answer. Where chances are asked for, the model goes on from the
 * prompt's first token, and the others are forced upon it; to the reader they are prompt.
 *
 * @param text what stands in front of all that the model says
 * @param likely whether that is a token whose chance is to be told; nothing is before it, so it has
 *     none
 * @param forced tokens of the prompt that the model says again
 */
record Echo(String text, boolean likely, int forced) {
    /** Lets a reader hear the prompt, too. */
    GenerationListener heardBy(GenerationListener reader) {
        return new EchoListener(reader);
    }

    private final class EchoListener extends ForwardingListener {
        private boolean told;
        private int left = forced;

        EchoListener(GenerationListener reader) {
            super(reader);
        }

        @Override
        public void event(GenerationEvent event) {
            GenerationEvent.Builder changed = event.toBuilder();
            switch (event.getEventCase()) {
                case STARTED ->
                        changed.getStartedBuilder()
                                .setPromptTokens(event.getStarted().getPromptTokens() + forced);
                case DELTA -> changed.setDelta(told(event.getDelta()));
                case FINISHED -> {
                    Finished end = event.getFinished();
                    changed.getFinishedBuilder()
                            .setPromptTokens(end.getPromptTokens() + forced)
                            .setCompletionTokens(Math.max(0, end.getCompletionTokens() - forced));
                }
                case PREFILLED, FAILED, REROUTED, LEAVING, EVENT_NOT_SET -> {}
            }
            super.event(changed.build());
        }

        private Delta told(Delta delta) {
            Delta.Builder changed = delta.toBuilder();
            if (!told) {
                told = true;
                changed.setText(text + delta.getText());
                if (likely) {
                    changed.addChances(
                            0,
                            TokenChances.newBuilder()
                                    .addChances(
                                            TokenChance.newBuilder()
                                                    .setPiece(ByteString.copyFromUtf8(text))
                                                    .setLogProbability(Float.NaN)));
                }
            }
            int again = Math.min(left, delta.getTokensCount());
            left -= again;
            return changed.clearTokens()
                    .addAllTokens(delta.getTokensList().subList(again, delta.getTokensCount()))
                    .build();
        }
    }
}
