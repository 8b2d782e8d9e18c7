package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.GenerationEvent;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The runs behind one answer: a few at a time, so that many texts do not fill the queue, and what
 * ends one ends all. Thread-safe.
 */
final class RunGroup {
    private record PendingRun(GenerationListener reader, Consumer<GenerationListener> start) {}

    private final Queue<PendingRun> waiting = new ArrayDeque<>();
    private final List<GenerationRun> running = new ArrayList<>();
    private boolean cancelled;

    /** One more run, which is started when it is its turn. */
    synchronized void add(GenerationListener reader, Consumer<GenerationListener> start) {
        waiting.add(new PendingRun(reader, start));
    }

    /** Starts the first ones. */
    void start() {
        for (int i = 0; i < GatewayLimits.RUNS_AT_ONCE; i++) {
            next();
        }
    }

    private void next() {
        PendingRun one;
        synchronized (this) {
            one = waiting.poll();
        }
        if (one != null) {
            one.start.accept(new SlotListener(one.reader));
        }
    }

    /** Cancels all, outside any lock: each has a turn of its own. */
    void cancel() {
        List<GenerationRun> begun;
        List<PendingRun> others;
        synchronized (this) {
            cancelled = true;
            begun = List.copyOf(running);
            running.clear();
            others = List.copyOf(waiting);
            waiting.clear();
        }
        begun.forEach(GenerationRun::cancel);
        others.forEach(one -> one.reader.abandoned());
    }

    private synchronized boolean enter(GenerationRun begun) {
        if (!cancelled) {
            running.add(begun);
        }
        return !cancelled;
    }

    /** Lets the next run begin when one is over. */
    private final class SlotListener extends ForwardingListener {
        SlotListener(GenerationListener reader) {
            super(reader);
        }

        @Override
        public void event(GenerationEvent event) {
            super.event(event);
            if (event.hasFinished()) {
                next();
            }
        }
    }

    /** Hears of one of the runs. What it asks of its own run takes effect when its turn is over. */
    abstract static class RunListener implements GenerationListener {
        private final RunGroup runs;
        private @Nullable GenerationRun run;

        RunListener(RunGroup runs) {
            this.runs = runs;
        }

        @Override
        public void begun(GenerationRun begun) {
            run = begun;
            if (runs.enter(begun)) {
                begun.next();
            } else {
                begun.cancel();
            }
        }

        /** Asks for the next event. */
        final void next() {
            GenerationRun asking = run;
            if (asking != null) {
                asking.next();
            }
        }

        @Override
        public void waiting(long millis, String why) {}
    }
}
