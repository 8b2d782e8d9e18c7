package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.InferenceException;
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
    private final List<String> completions = new CopyOnWriteArrayList<>();
    private final List<InferenceException> failures = new CopyOnWriteArrayList<>();
    private final Thread thread = new Thread(this::requestLoop, "bystander");
    private volatile boolean stopped;

    private Bystander(Pool pool, String expected) {
        this.pool = pool;
        this.expected = expected;
    }

    /** Records the baseline completion and starts the loop. */
    static Bystander of(Pool pool) {
        Bystander bystander = new Bystander(pool, story(pool));
        bystander.thread.start();
        return bystander;
    }

    private static String story(Pool pool) {
        return pool.client().complete(Questions.steady(pool.model())).text();
    }

    private void requestLoop() {
        do { // at least once: a short test can end before this thread runs
            try {
                completions.add(story(pool));
            } catch (InferenceException e) {
                failures.add(e);
            }
        } while (!stopped);
    }

    /** Stops the loop, and asserts that every request succeeded with the baseline text. */
    void assertUndisturbed() throws InterruptedException {
        stopped = true;
        thread.join(TestDefaults.HANG);
        assertThat(failures).isEmpty();
        assertThat(completions).isNotEmpty().allMatch(expected::equals);
    }
}
