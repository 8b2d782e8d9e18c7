package coop.sahkar.worker.head;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.worker.engine.Markers;

/**
 * Passes on Gemma 4's leading reasoning channel. Drops any later one, and unmatched closing
 * markers: the model sometimes writes both after its content, where they would reach the client as
 * text.
 */
final class GemmaChannels implements Detokenizer {
    private static final byte[] NOTHING = {};

    private enum State {
        /** Before any text other than whitespace. */
        START,
        REASONING,
        CONTENT,
        /** In a channel after the start of the content. */
        DROPPED
    }

    private final Detokenizer text;
    private final int open;
    private final int close;
    private State state;

    /**
     * @param inReasoning whether the prompt has opened the reasoning channel
     */
    GemmaChannels(Detokenizer text, Markers markers, boolean inReasoning) {
        this.text = text;
        this.open = markers.id("<|channel>");
        this.close = markers.id(ReasoningTags.GEMMA.end());
        this.state = inReasoning ? State.REASONING : State.START;
    }

    @Override
    public byte[] next(int token) {
        byte[] piece = text.next(token);
        State before = state;
        if (token == close) {
            state = before == State.START ? State.START : State.CONTENT;
            return before == State.REASONING ? piece : NOTHING;
        }
        if (token == open) {
            state =
                    switch (before) {
                        case START, REASONING -> State.REASONING;
                        case CONTENT, DROPPED -> State.DROPPED;
                    };
        } else if (before == State.START && !new String(piece, UTF_8).isBlank()) {
            state = State.CONTENT;
        }
        return state == State.DROPPED ? NOTHING : piece;
    }
}
