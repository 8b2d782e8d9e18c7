package coop.sahkar.proto;

/**
 * Marks problems in which a reachable worker could not compute the model: non-finite hidden states
 * or logits, or a batch that llama.cpp rejected. Waiting does not help, but another worker may.
 *
 * <p>The marker is the problem's field, so the kind still says whether another route may help.
 */
@Internal
public final class ComputeFaults {
    private static final String FIELD = "model";

    /**
     * A tail reports NaN logits as a sampler's failure, which only this phrase tells from the
     * others.
     */
    public static final String NAN_LOGITS = "is not a number; its weights";

    private ComputeFaults() {}

    /** A compute fault of kind {@code INTERNAL}. */
    public static Problem of(String message) {
        return new Problem(Problem.Kind.INTERNAL, message, FIELD, 0);
    }

    /** A compute fault whose message names workers. */
    public static Problem of(MarkedText message) {
        return new Problem(Problem.Kind.INTERNAL, message, FIELD, 0);
    }

    /** A compute fault in a peer's frame. Its kind makes the gateway try another route. */
    public static Problem inFrame(String message) {
        return new Problem(Problem.Kind.PROTOCOL, message, FIELD, 0);
    }

    /** Whether the problem is a compute fault. */
    public static boolean matches(Problem problem) {
        return (problem.kind() == Problem.Kind.INTERNAL || problem.kind() == Problem.Kind.PROTOCOL)
                && (problem.field().equals(FIELD) || problem.message().contains(NAN_LOGITS));
    }
}
