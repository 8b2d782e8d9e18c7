package coop.sahkar.deploy.server.home;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs a home pool's worker, and restarts it after a crash, as a service manager would. */
final class HomeWorker implements AutoCloseable {
    private static final Backoff RESTART_DELAY = new Backoff(10_000, 600_000);

    /** A crash after this long starts the backoff anew; loading a large shard takes less. */
    private static final long STABLE_MILLIS = 3_600_000;

    /** The JVM's exit code after SIGTERM. */
    private static final int TERMINATED = 143;

    /** It was told to stop, as by {@code sahkar drain}, or a restart would not help. */
    private static final Set<Integer> FINAL_EXIT_CODES =
            Set.of(ExitCode.OK, ExitCode.USAGE, ExitCode.INTERRUPTED, TERMINATED);

    private static final long NEVER = Long.MAX_VALUE;

    private final List<String> commonOptions;
    private final Consumer<String> output;

    private @Nullable ChildCommand process;

    /** When the process started, or when the next one is due. */
    private long startMillis = Long.MIN_VALUE;

    private int crashes;

    /** The first {@link #tick} starts the worker. */
    HomeWorker(List<String> commonOptions, Consumer<String> output) {
        this.commonOptions = commonOptions;

        this.output = output;
    }

    synchronized void tick(long nowMillis) throws IOException, InterruptedException {
        if (process == null) {
            if (nowMillis >= startMillis) {
                startMillis = nowMillis;
                process =
                        new ChildCommand(
                                List.of("worker", "--exit-with-parent"),
                                commonOptions,
                                List.of(),
                                Redirect.INHERIT);
            }
        } else if (!process.isAlive()) {
            onExit(process.awaitExit(), nowMillis);
        }
    }

    private void onExit(int exitCode, long nowMillis) {
        process = null;
        if (FINAL_EXIT_CODES.contains(exitCode)) {
            startMillis = NEVER;
            output.accept(
                    "This PC's worker has stopped, and the pool runs without it; 'sahkar worker' lends the PC again.");
            return;
        }
        crashes = nowMillis - startMillis >= STABLE_MILLIS ? 1 : crashes + 1;
        long delayMillis = RESTART_DELAY.millis(crashes);
        startMillis = nowMillis + delayMillis;
        output.accept(
                "This PC's worker failed with exit code %d, and restarts in %s. If that repeats, run 'sahkar doctor'."
                        .formatted(exitCode, HumanFormat.duration(delayMillis)));
    }

    @Override
    public synchronized void close() {
        startMillis = NEVER;
        if (process != null) {
            process.close();
            process = null;
        }
    }
}
