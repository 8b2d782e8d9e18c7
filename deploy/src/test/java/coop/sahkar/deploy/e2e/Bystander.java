package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Completion;
import coop.sahkar.testing.TestDefaults;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * A background client that requests completions in a loop, to check that a disruptive test does not
 * affect other users.
 */
final class Bystander {
    private final Pool pool;
    private final String expected;
    private final List<Completion> completions = new CopyOnWriteArrayList<>();
    private final List<RuntimeException> failures = new CopyOnWriteArrayList<>();
    private final Thread thread = new Thread(this::requestLoop, "bystander");
    private volatile boolean stopped;

    private Bystander(Pool pool, String expected) {
        this.pool = pool;
        this.expected = expected;
    }

    /** Records the baseline completion and starts the loop. */
    static Bystander of(Pool pool) {
        Bystander bystander = new Bystander(pool, story(pool).text());
        bystander.thread.start();
        return bystander;
    }

    private static Completion story(Pool pool) {
        return pool.client().complete(Questions.steady(pool.model()));
    }

    private void requestLoop() {
        do { // at least once: a short test can end before this thread runs
            try {
                completions.add(story(pool));
            } catch (RuntimeException e) {
                failures.add(e);
            }
        } while (!stopped);
    }

    /** Stops the loop, and asserts that every request succeeded with the baseline text. */
    void assertUndisturbed() throws InterruptedException {
        assertUndisturbedExceptOn("");
    }

    /** Like {@link #assertUndisturbed}, but accepts any text from routes with a faulty worker. */
    void assertUndisturbedExceptOn(String faulty) throws InterruptedException {
        stop();
        assertThat(failures).isEmpty();
        assertThat(completions)
                .isNotEmpty()
                .filteredOn(completion ->
                        completion.answering().route().stream()
                                .noneMatch(stage -> stage.workerId().equals(faulty)))
                .extracting(Completion::text)
                .allMatch(expected::equals);
    }

    @Override
    public String toString() {
        return "%s completions and %s failures, the first: %s"
                .formatted(completions.size(), failures.size(), failures.stream().findFirst());
    }

    /** Stops the loop after the current request. */
    void stop() throws InterruptedException {
        stopped = true;
        thread.join(TestDefaults.HANG);
    }
}
