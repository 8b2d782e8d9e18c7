package coop.sahkar.coordinator.crash;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Runs recovery checks on crash states in parallel. */
final class ParallelChecks implements AutoCloseable {
    /** Most of opening and closing a log is waiting. */
    static final int CONCURRENT_STARTS = 16;

    private final ExecutorService threads;

    ParallelChecks(int concurrency) {
        this.threads = Executors.newFixedThreadPool(concurrency);
    }

    /** Verifies one item, and throws if the production code does not recover from it. */
    @FunctionalInterface
    interface Check<T> {
        void verify(T item) throws Exception;
    }

    /** Starts a check for each item. */
    <T> List<Future<String>> submit(List<T> all, Check<T> check) {
        return all.stream().map(one -> threads.submit(() -> failure(one, check))).toList();
    }

    /** Waits for the checks and returns their failure messages; empty if all passed. */
    static List<String> failures(List<Future<String>> results) throws Exception {
        List<String> failures = new ArrayList<>();
        for (Future<String> one : results) {
            if (!one.get().isEmpty()) {
                failures.add(one.get());
            }
        }
        return failures;
    }

    private static <T> String failure(T item, Check<T> check) {
        try {
            check.verify(item);
            return "";
        } catch (Exception | AssertionError e) {
            return item + ": " + e;
        }
    }

    /** Accepts no new checks; submitted ones still run. */
    @Override
    public void close() {
        threads.shutdown();
    }
}
