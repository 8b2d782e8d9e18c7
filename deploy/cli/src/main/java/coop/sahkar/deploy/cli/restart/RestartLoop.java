package coop.sahkar.deploy.cli.restart;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/** Runs a child process again after each crash, with exponential backoff. */
public final class RestartLoop {
    private static final long FIRST_DELAY_MILLIS = 1_000;

    /** A crash after this long resets the backoff; loading a large shard takes less. */
    static final long STABLE_MILLIS = 3_600_000;

    /**
     * How a process has ended.
     *
     * @param cause completes a sentence that begins with the process's name
     */
    public record Exit(int code, boolean restart, String cause) {
        public Exit(int code, boolean restart) {
            this(
                    code,
                    restart,
                    "failed with exit code " + (code < 0 ? "0x%X".formatted(code) : code));
        }
    }

    /** The process to restart. */
    public interface Child {
        /** Runs the process once, until it ends. */
        Exit run() throws IOException, InterruptedException;

        /** Waits between two runs. */
        default void backOff(RestartLoop loop, long millis) throws InterruptedException {
            var _ = loop.awaitStop(millis);
        }
    }

    private final String name;
    private final Backoff backoff;
    private final LongSupplier clockMillis;
    private final Consumer<String> output;
    private final CountDownLatch stopped = new CountDownLatch(1);

    /**
     * Creates the loop.
     *
     * @param name begins its messages, such as "The worker"
     */
    public RestartLoop(
            String name, long maxDelayMillis, LongSupplier clockMillis, Consumer<String> output) {
        this.name = name;
        this.backoff = new Backoff(FIRST_DELAY_MILLIS, maxDelayMillis);
        this.clockMillis = clockMillis;
        this.output = output;
    }

    /** Returns the code of the final exit, or 0 if the loop was stopped between two runs. */
    public int run(Child child) {
        int crashes = 0;
        try {
            while (!isStopped()) {
                long startMillis = clockMillis.getAsLong();
                Exit exit = runOnce(child, crashes > 0);
                if (!exit.restart() || isStopped()) {
                    return exit.code();
                }
                crashes = clockMillis.getAsLong() - startMillis >= STABLE_MILLIS ? 1 : crashes + 1;
                long delayMillis = backoff.millis(crashes);
                output.accept(
                        "%s %s, and restarts in %s. If that repeats, run 'sahkar doctor'."
                                .formatted(name, exit.cause(), HumanFormat.duration(delayMillis)));
                child.backOff(this, delayMillis);
            }
            return ExitCode.OK;
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            return ExitCode.INTERRUPTED;
        }
    }

    /** After a crash, the machine may lack the memory for a new process for a while. */
    private Exit runOnce(Child child, boolean afterCrash) throws InterruptedException {
        try {
            return child.run();
        } catch (IOException e) {
            String cause = "cannot be started (%s)".formatted(e.getMessage());
            if (!afterCrash) {
                output.accept("%s %s; run 'sahkar doctor'.".formatted(name, cause));
            }
            return new Exit(ExitCode.FAILED, afterCrash, cause);
        }
    }

    /** Prevents further restarts, and leaves a running process alone. Thread-safe. */
    public void stop() {
        stopped.countDown();
    }

    public boolean isStopped() {
        return stopped.getCount() == 0;
    }

    boolean awaitStop(long millis) throws InterruptedException {
        return stopped.await(millis, TimeUnit.MILLISECONDS);
    }
}
