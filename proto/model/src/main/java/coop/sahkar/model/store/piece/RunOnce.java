package coop.sahkar.model.store.piece;

import java.util.concurrent.atomic.AtomicBoolean;

/** Runs an action at most once, however often it is invoked. */
public final class RunOnce implements Runnable {
    private final AtomicBoolean done = new AtomicBoolean();
    private final Runnable action;

    private RunOnce(Runnable action) {
        this.action = action;
    }

    public static Runnable of(Runnable action) {
        return new RunOnce(action);
    }

    @Override
    public void run() {
        if (done.compareAndSet(false, true)) {
            action.run();
        }
    }
}
