package coop.sahkar.model.store.piece;

import java.util.concurrent.CancellationException;

/**
 * A cancellation token. Uses a flag instead of an interrupt, because an interrupt would close file
 * channels that other threads are writing to.
 */
public final class Cancellation {
    private final Cancellation[] parents;
    private volatile boolean cancelled;

    private Cancellation(Cancellation... parents) {
        this.parents = parents;
    }

    public Cancellation() {
        this(new Cancellation[0]);
    }

    public void cancel() {
        cancelled = true;
    }

    public boolean isCancelled() {
        for (Cancellation parent : parents) {
            if (parent.isCancelled()) {
                return true;
            }
        }
        return cancelled;
    }

    /** Returns a token that is cancelled when this one or {@code other} is. */
    public Cancellation or(Cancellation other) {
        return new Cancellation(this, other);
    }

    /**
     * Aborts the current operation if it has been cancelled.
     *
     * @throws CancellationException if {@link #cancel} was called
     */
    public void throwIfCancelled() {
        if (isCancelled()) {
            throw new CancellationException("cancelled");
        }
    }
}
