package coop.sahkar.worker.chattemplate;

/**
 * What one rendering may use up. Templates come from strangers, and a loop within loops would go on
 * for years. Steps are counted, not time, so that a busy machine refuses nothing.
 */
final class RenderBudget {
    /**
     * Statements, values and elements; a chat of thousands of messages takes a few hundred
     * thousand.
     */
    private static final long MAX_STEPS = 20_000_000;

    /** Characters that are copied in the time of a step. */
    private static final int CHARACTERS_PER_STEP = 32;

    /** Values within values and calls within calls; an ordinary thread has room for more. */
    private static final int MAX_DEPTH = 400;

    private final int mostCharacters;
    private long steps;
    private int depth;

    /**
     * A new one.
     *
     * @param mostCharacters of any one text
     */
    RenderBudget(int mostCharacters) {
        this.mostCharacters = mostCharacters;
    }

    void step() {
        steps(1);
    }

    void steps(long count) {
        steps += count;
        if (steps > MAX_STEPS) {
            throw new TemplateException(TemplateException.Kind.ENDLESS, "it goes on for too long");
        }
    }

    /** Counts a text that is about to be made. */
    void text(long characters) {
        if (characters > mostCharacters) {
            throw new TemplateException(
                    TemplateException.Kind.ENDLESS,
                    "it makes a text of more than %d characters".formatted(mostCharacters));
        }
        steps(characters / CHARACTERS_PER_STEP);
    }

    void enter() {
        if (++depth > MAX_DEPTH) {
            throw new TemplateException(
                    TemplateException.Kind.ENDLESS, "it calls itself too many times");
        }
    }

    void leave() {
        depth--;
    }
}
