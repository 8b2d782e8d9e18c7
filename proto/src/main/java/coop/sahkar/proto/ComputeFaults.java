package coop.sahkar.proto;

/**
 * Marks problems in which a reachable worker could not compute the model: non-finite hidden states
 * or logits, or a batch that llama.cpp rejected. Waiting does not help, but another worker may.
 *
 * <p>The marker is the problem's field and not a new kind, because older heads forward the field
 * unchanged and older gateways keep their handling of the kind.
 */
@Internal
public final class ComputeFaults {
    private static final String FIELD = "model";

    // Releases without the marker report non-finite values with these fixed phrases.
    private static final String LEGACY_HIDDEN_STATES = "hidden states that are no numbers";
    private static final String LEGACY_LOGITS = "is not a number; its weights";

    private ComputeFaults() {}

    /** A compute fault of kind {@code INTERNAL}. */
    public static Problem of(String message) {
        return new Problem(Problem.Kind.INTERNAL, message, FIELD, 0);
    }

    /** A compute fault whose message names workers. */
    public static Problem of(MarkedText message) {
        return new Problem(Problem.Kind.INTERNAL, message, FIELD, 0);
    }

    /** A compute fault in a peer's frame. Its kind makes older gateways try another route. */
    public static Problem inFrame(String message) {
        return new Problem(Problem.Kind.PROTOCOL, message, FIELD, 0);
    }

    /** Whether the problem is a compute fault. */
    public static boolean matches(Problem problem) {
        return (problem.kind() == Problem.Kind.INTERNAL || problem.kind() == Problem.Kind.PROTOCOL)
                && (problem.field().equals(FIELD)
                        || problem.message().contains(LEGACY_HIDDEN_STATES)
                        || problem.message().contains(LEGACY_LOGITS));
    }
}
