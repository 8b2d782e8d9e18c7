package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.WindowsProcess;
import java.io.IOException;
import java.util.Optional;
import org.jline.utils.Signals;

/**
 * Halts this process when its stdin reaches EOF. The parent holds the other end of the pipe, which
 * the kernel closes however the parent exits.
 */
public final class ParentMonitor {
    private static final long POLL_MILLIS = 200;

    private ParentMonitor() {}

    public static void start() {
        // Ignore Ctrl-C from the shared terminal: the parent may use it to cancel a generation.
        Signals.register("INT", () -> {});
        Thread.ofPlatform()
                .daemon()
                .name("sahkar-parent-watch")
                .start(
                        WindowsProcess.IS_WINDOWS
                                ? ParentMonitor::pollParent
                                : ParentMonitor::haltOnStdinEof);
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

    /** Asks a child on Windows, which has no signal for that, to shut down in order. */
    public static void requestStop(Process child) {
        try {
            child.getOutputStream().write('\n');
            child.getOutputStream().flush();
        } catch (IOException _) {
            child.destroy();
        }
    }

    /**
     * On Windows, a pending read of stdin blocks each DLL that inspects the handle while it loads.
     */
    private static void pollParent() {
        Optional<ProcessHandle> parent = ProcessHandle.current().parent();
        try {
            while (parent.filter(ProcessHandle::isAlive).isPresent()) {
                if (System.in.available() > 0) {
                    Runtime.getRuntime().exit(ExitCode.OK);
                }
                Thread.sleep(POLL_MILLIS);
            }
        } catch (IOException | InterruptedException _) {
            // The pipe has broken.
        }
        Runtime.getRuntime().halt(ExitCode.OK);
    }
}
