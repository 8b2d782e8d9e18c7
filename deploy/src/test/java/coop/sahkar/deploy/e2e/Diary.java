package coop.sahkar.deploy.e2e;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.InferenceRequest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/** Asks a pool all the while, and notes what came of it and what happened meanwhile. */
final class Diary implements AutoCloseable {
    private static final int READERS = 2;
    private static final int PAUSE_MILLIS = 200;
    private static final int SHOWN = 10;

    /** What happened so long before answers ceased is taken to be the cause. */
    private static final double AFTERMATH_SECONDS = 30;

    private record Entry(double atSeconds, String what) {}

    /** A time without answers. */
    private record Outage(double fromSeconds, double seconds, String cause, String told) {}

    private final long beganNanos = System.nanoTime();
    private final InferenceClient client;
    private final InferenceRequest question;
    private final List<Double> answers = new ArrayList<>();
    private final Set<String> heard = new TreeSet<>();
    private final List<Entry> failures = new ArrayList<>();
    private final List<Entry> events = new ArrayList<>();
    private final List<Thread> readers = new ArrayList<>();
    private volatile boolean ended;

    /**
     * Begins to ask.
     *
     * @param question that all readers ask, again and again
     */
    Diary(InferenceClient client, InferenceRequest question) {
        this.client = client;
        this.question = question;
        for (int i = 0; i < READERS; i++) {
            readers.add(Thread.ofVirtual().start(this::read));
        }
    }

    private void read() {
        while (!ended) {
            try {
                answered(client.complete(question).text());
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

    private synchronized void answered(String text) {
        answers.add(now());
        heard.add(text);
        notifyAll();
    }

    private synchronized void failed(InferenceException why) {
        failures.add(new Entry(now(), why.getClass().getSimpleName() + ": " + why.getMessage()));
    }

    private double now() {
        return (System.nanoTime() - beganNanos) / 1e9;
    }

    /** Something happens. */
    synchronized void happens(String what) {
        events.add(new Entry(now(), what));
        System.out.printf("%6.0f s: %s (%d completions)%n", now(), what, answers.size());
    }

    /** Waits for the next answer to a question; how many seconds that took. */
    synchronized double untilNextAnswer() throws InterruptedException {
        double began = now();
        int before = answers.size();
        while (answers.size() == before) {
            wait();
        }
        return now() - began;
    }

    /** What was answered, each text once. */
    synchronized Set<String> heard() {
        return Set.copyOf(heard);
    }

    /** How many were refused or lost. */
    synchronized int failed() {
        return failures.size();
    }

    /** How many were answered, the longest times without an answer, and what had happened. */
    synchronized String report() {
        List<Outage> outages = new ArrayList<>();
        for (int i = 1; i < answers.size(); i++) {
            outages.add(outage(answers.get(i - 1), answers.get(i)));
        }
        outages.sort(Comparator.comparingDouble(Outage::seconds).reversed());
        StringBuilder text =
                new StringBuilder(
                        "%d completed, %d failed in %.0f s; longest outages:%n"
                                .formatted(answers.size(), failures.size(), now()));
        outages.stream()
                .limit(SHOWN)
                .forEach(outage ->
                        text.append(
                                "%6.1f s from %.0f s: %s; %s%n"
                                        .formatted(
                                                outage.seconds(),
                                                outage.fromSeconds(),
                                                outage.cause(),
                                                outage.told())));
        Map<String, Integer> kinds = new TreeMap<>();
        failures.forEach(failure -> kinds.merge(failure.what(), 1, Integer::sum));
        kinds.forEach((kind, count) -> text.append("%6d x %s%n".formatted(count, kind)));
        return text.toString();
    }

    private Outage outage(double from, double end) {
        List<String> causes = within(events, from - AFTERMATH_SECONDS, end);
        List<String> told = within(failures, from, end);
        return new Outage(
                from,
                end - from,
                causes.isEmpty() ? "no recent event" : String.join(", ", causes),
                told.isEmpty() ? "no request failed" : told.getLast());
    }

    private static List<String> within(List<Entry> entries, double from, double end) {
        return entries.stream()
                .filter(entry -> entry.atSeconds() >= from && entry.atSeconds() <= end)
                .map(Entry::what)
                .toList();
    }

    @Override
    public void close() {
        ended = true;
        readers.forEach(Thread::interrupt);
    }
}
