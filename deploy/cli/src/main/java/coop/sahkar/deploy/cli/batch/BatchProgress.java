package coop.sahkar.deploy.cli.batch;

import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.deploy.terminal.StandardStreams;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.proto.time.Time;

/**
 * Shows how far a job is: a bar in a terminal, and otherwise a line now and then. Not thread-safe.
 */
final class BatchProgress implements AutoCloseable {
    private static final long LINE_INTERVAL_MILLIS = 30_000;

    /** Retries are worth a message once no row has finished for so long. */
    private static final long STALL_MILLIS = 5_000;

    private static final int MAX_PRINTED_ERRORS = 10;

    private final int total;
    private final Time time;
    private final Progress bar;
    private final long startMillis;
    private long lineMillis;
    private long outcomeMillis;
    private int results;
    private int errors;

    /** Why rows have waited since the last result; empty if none has, or if that is not known. */
    private String waitReason = "";

    BatchProgress(int total, Time time) {
        this.total = total;
        this.time = time;
        this.bar =
                Progress.of("Running %,d %s".formatted(total, total == 1 ? "row" : "rows"), total);
        this.startMillis = time.monotonicMillis();
        this.lineMillis = startMillis;
        this.outcomeMillis = startMillis;
    }

    void onResult() {
        results++;
        outcomeMillis = time.monotonicMillis();
        waitReason = "";
    }

    void onError(int line, String message) {
        if (++errors <= MAX_PRINTED_ERRORS) {
            bar.printLine("line %d: %s".formatted(line, message));
        }
    }

    int results() {
        return results;
    }

    int errors() {
        return errors;
    }

    /** Call at least once a second; the reason is empty unless a row has just had to wait. */
    void tick(String reason) {
        bar.update(results + errors);
        long now = time.monotonicMillis();
        if (!reason.isEmpty() && waitReason.isEmpty() && now - outcomeMillis > STALL_MILLIS) {
            waitReason = reason;
            bar.printLine("Waiting, and trying again: " + reason);
        }
        if (now - lineMillis >= LINE_INTERVAL_MILLIS && !StandardStreams.isStderrTerminal()) {
            lineMillis = now;
            String left =
                    results == 0
                            ? ""
                            : ", about %s left"
                                    .formatted(
                                            SpokenTime.of(
                                                    (now - startMillis)
                                                            * (total - results - errors)
                                                            / results));
            bar.printLine("%,d of %,d rows%s".formatted(results + errors, total, left));
        }
    }

    @Override
    public void close() {
        bar.close();
    }
}
