package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.cli.support.ExitCode;
import java.nio.file.Path;
import java.util.List;

/**
 * A systemd unit that runs a sahkar command at boot.
 *
 * @param command worker or coordinator
 * @param options the command-line options of that command
 */
record ServiceUnit(String command, List<String> options) {
    ServiceUnit {
        options = List.copyOf(options);
    }

    /** The unit's file name. */
    String name() {
        return "sahkar-" + command + ".service";
    }

    /**
     * Renders the unit file.
     *
     * @param launcher the sahkar launcher script
     * @param javaHome the JDK to run on
     * @param workingDirectory the directory that relative paths in the options resolve against
     * @param target the {@code WantedBy} target, which differs for system and user services
     * @param stopSeconds the stop timeout
     */
    String render(
            Path launcher, Path javaHome, Path workingDirectory, String target, int stopSeconds) {
        StringBuilder execStart =
                new StringBuilder(quote(launcher.toString())).append(' ').append(command);
        options.forEach(option -> execStart.append(' ').append(quote(option)));
        return """
        # Written by 'sahkar service install %1$s', which writes it anew each time.
        [Unit]
        Description=Sahkar %1$s
        Wants=network-online.target
        After=network-online.target

        [Service]
        ExecStart=%2$s
        Environment=%8$s
        WorkingDirectory=-%7$s
        # Not when it was told to end, as by 'sahkar drain'.
        Restart=on-failure
        RestartSec=10
        # A wrong option stays wrong, and a removed coordinator removed.
        RestartPreventExitStatus=%3$d %9$d
        # The JVM's own code for an end that was asked for.
        SuccessExitStatus=143
        # What runs here is handed over first.
        TimeoutStopSec=%4$d
        KillMode=mixed
        %5$s
        [Install]
        WantedBy=%6$s
        """
                .formatted(
                        command,
                        execStart,
                        ExitCode.USAGE,
                        stopSeconds,
                        command.equals("worker")
                                ? "# Whoever uses this machine goes first.\nNice=10\n"
                                : "",
                        target,
                        workingDirectory.toString().replace("%", "%%"),
                        quote("JAVA_HOME=" + javaHome),
                        ExitCode.REMOVED);
    }

    /** Quotes an argument for systemd, escaping specifiers and variable references. */
    static String quote(String argument) {
        return '"'
                + argument.replace("\\", "\\\\")
                        .replace("\"", "\\\"")
                        .replace("%", "%%")
                        .replace("$", "$$")
                + '"';
    }
}
