package coop.sahkar.donor.service;

import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.base.process.WatchdogLink;
import java.nio.file.Files;
import java.util.Optional;

/** Tells a start that repeats an earlier command line from one that the donor has just typed. */
public final class AutomaticStart {
    /** Set by an upgrade, and by the startup script on Windows. */
    public static final String VARIABLE = "SAHKAR_AUTOMATIC_START";

    private AutomaticStart() {}

    /** True if a service manager, an upgrade or a crash has started this command. */
    public static boolean isCurrent(String command) {
        return System.getenv(VARIABLE) != null
                || Long.toString(ProcessHandle.current().pid())
                        .equals(System.getenv("SYSTEMD_EXEC_PID"))
                || LaunchAgent.runs(command, System.getenv())
                || WatchdogLink.isRestart()
                // An older release's upgrade sets no variable.
                || isUnconfirmedUpgrade();
    }

    /** True while the installer waits to see whether a new release works. */
    public static boolean isUnconfirmedUpgrade() {
        return Optional.ofNullable(SahkarHome.folderOrNull())
                .filter(home -> Files.exists(home.resolve("../../starting")))
                .isPresent();
    }
}
