package coop.sahkar.deploy.e2e;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.testing.TestDefaults;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * Sends requests to a pool continuously, and records the results and the test's events to report
 * outages.
 */
final class AvailabilityMonitor implements AutoCloseable {
    private static final int CLIENTS = 2;
    private static final int PAUSE_MILLIS = 200;
    private static final int MAX_OUTAGES_SHOWN = 10;

    /** Events up to this long before an outage are listed as its cause. */
    private static final double CAUSE_WINDOW_SECONDS = 30;

    private record Entry(double atSeconds, String description) {}

    /** A period without any completion. */
    private record Outage(double fromSeconds, double seconds, String cause, String lastError) {}

    private final long startNanos = System.nanoTime();
    private final InferenceClient client;
    private final InferenceRequest request;
    private final List<Double> completionTimes = new ArrayList<>();
    private final Set<String> texts = new TreeSet<>();
    private final List<Entry> failures = new ArrayList<>();
    private final List<Entry> events = new ArrayList<>();
    private final List<Thread> threads = new ArrayList<>();
    private volatile boolean closed;

    /**
     * Starts the client threads.
     *
     * @param request the request that every client repeats
     */
    AvailabilityMonitor(InferenceClient client, InferenceRequest request) {
        this.client = client;
        this.request = request;
        for (int i = 0; i < CLIENTS; i++) {
            threads.add(Thread.ofVirtual().start(this::requestLoop));
        }
    }

    private void requestLoop() {
        while (!closed) {
            try {
                onCompletion(client.complete(request).text());
            } catch (InferenceException e) {
                failed(e);
            }
            try {
                TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private synchronized void onCompletion(String text) {
        completionTimes.add(now());
        texts.add(text);
        notifyAll();
    }

    private synchronized void failed(InferenceException failure) {
        failures.add(
                new Entry(now(), failure.getClass().getSimpleName() + ": " + failure.getMessage()));
    }

    private double now() {
        return (System.nanoTime() - startNanos) / 1e9;
    }

    /** Records an event, such as an injected fault. */
    synchronized void recordEvent(String description) {
        events.add(new Entry(now(), description));
        System.out.printf(
                "%6.0f s: %s (%d completions)%n", now(), description, completionTimes.size());
    }

    /** Waits for the next completion and returns the wait in seconds; fails if none comes. */
    synchronized double awaitNextCompletion() throws InterruptedException {
        double start = now();
        int before = completionTimes.size();
        while (completionTimes.size() == before) {
            if (now() - start > TestDefaults.HANG_SECONDS) {
                throw new AssertionError("the pool does not recover: " + report());
            }
            wait(PAUSE_MILLIS);
        }
        return now() - start;
    }

    /** Returns the distinct completion texts. */
    synchronized Set<String> texts() {
        return Set.copyOf(texts);
    }

    /** Returns the number of failed requests. */
    synchronized int failed() {
        return failures.size();
    }

    /** Reports the request counts and the longest outages with their causes. */
    synchronized String report() {
        List<Outage> outages = new ArrayList<>();
        for (int i = 1; i < completionTimes.size(); i++) {
            outages.add(outage(completionTimes.get(i - 1), completionTimes.get(i)));
        }
        outages.sort(Comparator.comparingDouble(Outage::seconds).reversed());
        StringBuilder text =
                new StringBuilder(
                        "%d completed, %d failed in %.0f s; longest outages:%n"
                                .formatted(completionTimes.size(), failures.size(), now()));
        outages.stream()
                .limit(MAX_OUTAGES_SHOWN)
                .forEach(outage ->
                        text.append(
                                "%6.1f s from %.0f s: %s; %s%n"
                                        .formatted(
                                                outage.seconds(),
                                                outage.fromSeconds(),
                                                outage.cause(),
                                                outage.lastError())));
        Map<String, Integer> kinds = new TreeMap<>();
        failures.forEach(failure -> kinds.merge(failure.description(), 1, Integer::sum));
        kinds.forEach((kind, count) -> text.append("%6d x %s%n".formatted(count, kind)));
        return text.toString();
    }

    private Outage outage(double from, double end) {
        List<String> causes = within(events, from - CAUSE_WINDOW_SECONDS, end);
        List<String> errors = within(failures, from, end);
        return new Outage(
                from,
                end - from,
                causes.isEmpty() ? "no recent event" : String.join(", ", causes),
                errors.isEmpty() ? "no request failed" : errors.getLast());
    }

    private static List<String> within(List<Entry> entries, double from, double end) {
        return entries.stream()
                .filter(entry -> entry.atSeconds() >= from && entry.atSeconds() <= end)
                .map(Entry::description)
                .toList();
    }

    @Override
    public void close() {
        closed = true;
        threads.forEach(Thread::interrupt);
    }
}
