package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import org.jline.utils.Signals;

/**
 * Halts this process when its stdin reaches EOF. The parent holds the other end of the pipe, which
 * the kernel closes however the parent exits.
 */
public final class ParentMonitor {
    private ParentMonitor() {}

    public static void start() {
        // Ignore Ctrl-C from the shared terminal: the parent may use it to cancel a generation.
        Signals.register("INT", () -> {});
        Thread.ofPlatform()
                .daemon()
                .name("sahkar-parent-watch")
                .start(ParentMonitor::haltOnStdinEof);
    }

    private static void haltOnStdinEof() {
        try {
            while (System.in.read() >= 0) {
                // Discard input; only EOF matters.
            }
        } catch (IOException e) {
            // Treat a read error as EOF.
        }
        Runtime.getRuntime().halt(ExitCode.OK);
    }
}
