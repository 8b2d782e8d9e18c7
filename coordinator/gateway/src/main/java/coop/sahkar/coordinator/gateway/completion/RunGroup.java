package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The generation runs behind one response. Only a few run concurrently, so that a request with many
 * inputs does not fill the admission queue. They are cancelled together. Thread-safe.
 */
final class RunGroup {
    private record PendingRun(GenerationListener listener, Consumer<GenerationListener> start) {}

    private final Queue<PendingRun> pending = new ArrayDeque<>();
    private final List<GenerationRun> running = new ArrayList<>();
    private boolean cancelled;

    /** Queues a run, which starts when a slot is free. */
    synchronized void add(GenerationListener listener, Consumer<GenerationListener> start) {
        pending.add(new PendingRun(listener, start));
    }

    /** Starts the first runs, up to the gateway's limit for one request. */
    void start() {
        start(GatewayLimits.MAX_CONCURRENT_RUNS);
    }

    /** Starts the first runs, up to this limit and the gateway's. */
    void start(int limit) {
        for (int i = 0; i < Math.min(limit, GatewayLimits.MAX_CONCURRENT_RUNS); i++) {
            startNext();
        }
    }

    private void startNext() {
        PendingRun pendingRun;
        synchronized (this) {
            pendingRun = pending.poll();
        }
        if (pendingRun != null) {
            pendingRun.start.accept(new SlotListener(pendingRun.listener));
        }
    }

    /** Cancels all runs, outside the lock because each run has its own synchronization context. */
    void cancel() {
        List<GenerationRun> active;
        List<PendingRun> notStarted;
        synchronized (this) {
            cancelled = true;
            active = List.copyOf(running);
            running.clear();
            notStarted = List.copyOf(pending);
            pending.clear();
        }
        active.forEach(GenerationRun::cancel);
        notStarted.forEach(pendingRun -> pendingRun.listener.onAbandoned());
    }

    private synchronized boolean register(GenerationRun run) {
        if (!cancelled) {
            running.add(run);
        }
        return !cancelled;
    }

    /** Starts the next pending run when this one finishes. */
    private final class SlotListener extends ForwardingListener {
        SlotListener(GenerationListener listener) {
            super(listener);
        }

        @Override
        public void onEvent(GenerationEvent event) {
            super.onEvent(event);
            if (event.hasFinished()) {
                startNext();
            }
        }
    }

    /**
     * Listens to one of the runs. Calls to the run from a callback take effect after that callback
     * returns.
     */
    abstract static class RunListener implements GenerationListener {
        private final RunGroup group;
        private @Nullable GenerationRun run;

        RunListener(RunGroup group) {
            this.group = group;
        }

        @Override
        public void onBegin(GenerationRun newRun) {
            run = newRun;
            if (group.register(newRun)) {
                newRun.requestNext();
            } else {
                newRun.cancel();
            }
        }

        /** True if the run waits in its account's queue or in the admission queue. */
        final boolean isQueued() {
            GenerationRun current = run;
            return current != null
                    && (current.accountQueuePosition() > 0 || current.poolQueuePosition() > 0);
        }

        /** Requests the next event. */
        final void requestNext() {
            GenerationRun current = run;
            if (current != null) {
                current.requestNext();
            }
        }

        @Override
        public void onWaiting(long millis, String reason) {}
    }
}
