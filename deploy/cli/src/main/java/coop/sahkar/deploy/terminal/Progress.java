package coop.sahkar.deploy.terminal;

import java.io.PrintStream;
import me.tongfei.progressbar.ConsoleProgressBarConsumer;
import me.tongfei.progressbar.ProgressBar;
import me.tongfei.progressbar.ProgressBarBuilder;
import me.tongfei.progressbar.ProgressBarStyle;
import org.jspecify.annotations.Nullable;

/**
 * A progress bar on stderr. If stderr is not a terminal, prints one line at the start instead. Safe
 * to update from several threads.
 */
public final class Progress implements AutoCloseable {
    private static final int WIDTH = 79;
    private static final int UPDATE_MILLIS = 100;
    private static final long MIB = 1 << 20;

    private final @Nullable ProgressBar bar;

    private Progress(@Nullable ProgressBar bar) {
        this.bar = bar;
    }

    /** A bar that counts bytes. */
    public static Progress ofBytes(String label, long total) {
        return start(
                label, total, total >= 10 * MIB ? "MiB" : "KiB", total >= 10 * MIB ? MIB : 1024);
    }

    /** A bar that counts items. */
    public static Progress of(String label, long total) {
        return start(label, total, "", 1);
    }

    private static Progress start(String label, long total, String unit, long unitSize) {
        PrintStream err = System.err;
        if (!StandardStreams.isStderrTerminal()) {
            err.println(label + " ...");
            return new Progress(null);
        }
        return new Progress(
                new ProgressBarBuilder()
                        .setTaskName(label)
                        .setInitialMax(Math.max(1, total))
                        .setStyle(ProgressBarStyle.COLORFUL_UNICODE_BLOCK)
                        .setUnit(unit.isEmpty() ? "" : " " + unit, unitSize)
                        .setUpdateIntervalMillis(UPDATE_MILLIS)
                        .setConsumer(new ConsoleProgressBarConsumer(err, WIDTH))
                        .clearDisplayOnFinish()
                        .build());
    }

    public void update(long done) {
        if (bar != null) {
            bar.stepTo(done);
        }
    }

    /** Also updates the total, which may not be known at the start. */
    public void update(long done, long total) {
        if (bar != null) {
            bar.maxHint(Math.max(1, total));
            bar.stepTo(done);
        }
    }

    /** Prints a line without corrupting the bar. */
    public void printLine(String line) {
        if (bar == null) {
            System.err.println(line);
        } else {
            // Return to the first column and clear the line; the bar redraws itself below.
            System.err.print("\r\u001b[K" + line + "\n");
        }
    }

    @Override
    public void close() {
        if (bar != null) {
            bar.close();
        }
    }
}
