package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.deploy.lab.common.EventScheduler;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;

/**
 * The simulation's event log. Keeps the last lines for failure reports, and hashes all lines so
 * that two runs can be compared.
 */
final class Trace {
    private static final int MAX_LINES = 400;
    private static final long FNV_PRIME = 0x100000001b3L;

    private final Deque<String> lines = new ArrayDeque<>();
    private final EventScheduler scheduler;
    private final long startMillis;
    private final Consumer<String> listener;
    private long poolEventCount;
    private long hash = 0xcbf29ce484222325L;

    /**
     * Creates an empty trace.
     *
     * @param listener receives every line immediately
     */
    Trace(EventScheduler scheduler, Consumer<String> listener) {
        this.scheduler = scheduler;
        this.startMillis = scheduler.now();
        this.listener = listener;
    }

    /** Logs a pool event, which triggers the invariant checks in small pools. */
    void log(String subject, String message) {
        poolEventCount++;
        logSession(subject, message);
    }

    /** Logs an event without triggering the invariant checks; generations check themselves. */
    void logSession(String subject, String message) {
        long millis = scheduler.now() - startMillis;
        String line = formatSeconds(millis) + " " + subject + " " + message;
        for (int i = 0; i < line.length(); i++) {
            hash = (hash ^ line.charAt(i)) * FNV_PRIME;
        }
        listener.accept(line);
        lines.addLast(line);
        if (lines.size() > MAX_LINES) {
            lines.removeFirst();
        }
    }

    long poolEventCount() {
        return poolEventCount;
    }

    /** Equal for identical runs. */
    long hash() {
        return hash;
    }

    List<String> lines() {
        return List.copyOf(lines);
    }

    private static String formatSeconds(long millis) {
        String fraction = Long.toString(1000 + millis % 1000).substring(1);
        return " ".repeat(Math.max(0, 6 - Long.toString(millis / 1000).length()))
                + millis / 1000
                + "."
                + fraction;
    }
}
