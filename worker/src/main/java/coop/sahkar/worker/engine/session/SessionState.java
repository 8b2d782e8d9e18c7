package coop.sahkar.worker.engine.session;

/** The state of a {@link StageSession}, whose class comment lists the transitions. */
public sealed interface SessionState {
    /** Accepts and computes frames. */
    record Running() implements SessionState {}

    /** Has finished, and stays in the prefix cache until it expires or is evicted. */
    record Cached(long expiresAtNanos) implements SessionState {}

    /** Has released all resources. */
    record Closed() implements SessionState {}

    /** True if a session in this state may enter {@code next}. */
    default boolean canTransitionTo(SessionState next) {
        return switch (next) {
            case Running _, Closed _ -> !(this instanceof Closed);
            case Cached _ -> isActive();
        };
    }

    /** True if the session is part of a live route, and so receives that route's messages. */
    default boolean isActive() {
        return this instanceof Running;
    }
}
