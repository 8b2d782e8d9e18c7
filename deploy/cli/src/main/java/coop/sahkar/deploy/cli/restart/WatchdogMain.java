package coop.sahkar.deploy.cli.restart;

import coop.sahkar.base.process.WatchdogLink.Signal;
import coop.sahkar.base.process.WindowsProcess;
import coop.sahkar.donor.service.LaunchAgent;
import java.util.List;
import java.util.Locale;
import org.jline.utils.Signals;

/**
 * The small JVM that the launcher starts for {@code sahkar worker}. It leaves the command line, the
 * settings and the terminal to the worker.
 */
public final class WatchdogMain {
    private WatchdogMain() {}

    public static void main(String[] args) {
        Locale.setDefault(Locale.ROOT);
        String[] arguments =
                WindowsProcess.IS_WINDOWS
                        ? WindowsProcess.arguments(WatchdogMain.class, args)
                        : args;
        WorkerWatchdog watchdog = new WorkerWatchdog(List.of(arguments), true, System.err::println);
        for (Signal signal : Signal.values()) {
            if (signal == Signal.HUP && WindowsProcess.IS_WINDOWS) {
                WindowsProcess.onClose(watchdog::close);
            } else {
                Signals.register(signal.name(), () -> watchdog.forward(signal));
            }
        }
        System.exit(LaunchAgent.exitCode(watchdog.supervise(), "worker", System.getenv()));
    }
}
