package coop.sahkar.donor.service;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.donor.Programs;
import coop.sahkar.worker.agent.config.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * A systemd unit that runs a command at boot.
 *
 * @param command worker or coordinator
 * @param user whether it is a user service instead of a system service
 */
public record Systemd(String command, boolean user, Runner runner) implements ServiceManager {
    private static final String LOW_PRIORITY =
            """
            # The owner's programs have priority.
            Nice=10
            CPUWeight=20
            IOWeight=20
            """;

    private String name() {
        return "sahkar-" + command + ".service";
    }

    @Override
    public Path file() {
        return (user
                        ? XdgFolders.config(System.getenv()).resolveSibling("systemd/user")
                        : Path.of("/etc/systemd/system"))
                .resolve(name());
    }

    @Override
    public List<String> start() throws InterruptedException {
        runner.runOrFail(systemctl("daemon-reload"));
        runner.runOrFail(systemctl("enable", "--quiet", name()));
        runner.runOrFail(systemctl("restart", name()));
        boolean lingers = !user || runner.run(List.of("loginctl", "enable-linger")) == 0;
        List<String> lines = new ArrayList<>();
        lines.add(
                "The %s is running, and starts %s."
                        .formatted(
                                command,
                                lingers
                                        ? "at every boot"
                                        : "whenever you are logged in ('loginctl enable-linger' failed)"));
        lines.add("Logs: journalctl %s-u %s -f".formatted(user ? "--user " : "", name()));
        if (user
                && command.equals("worker")
                && needsRenderGroup(
                        Path.of("/dev/dri/renderD128"),
                        Programs.output(List.of("id", "-Gn"), Duration.ofSeconds(2)).orElse(""))) {
            lines.add(
                    "After a boot, it can use an AMD or Intel GPU only once you log in at the desk. To change that, "
                            + Machine.GPU_ACCESS_REMEDY
                            + ".");
        }
        return lines;
    }

    /**
     * True if only a login at the desk gives access to a render node.
     *
     * @param groups the names of the user's groups, separated by spaces
     */
    static boolean needsRenderGroup(Path node, String groups) {
        try {
            PosixFileAttributes attributes = Files.readAttributes(node, PosixFileAttributes.class);
            return !attributes.permissions().contains(PosixFilePermission.OTHERS_WRITE)
                    && !List.of(groups.strip().split(" ", -1))
                            .contains(attributes.group().getName());
        } catch (IOException _) {
            return false; // There is no such GPU.
        }
    }

    @Override
    public int show() throws InterruptedException {
        return runner.run(systemctl("status", "--no-pager", "--lines=20", name()));
    }

    @Override
    public void remove() throws IOException, InterruptedException {
        runner.runOrFail(systemctl("disable", "--quiet", "--now", name()));
        Files.delete(file());
        runner.runOrFail(systemctl("daemon-reload"));
    }

    private List<String> systemctl(String... arguments) {
        return Stream.concat(
                        user ? Stream.of("systemctl", "--user") : Stream.of("systemctl"),
                        Stream.of(arguments))
                .toList();
    }

    @Override
    public String render(Launch launch) {
        StringBuilder execStart =
                new StringBuilder(quote(launch.launcher().toString())).append(' ').append(command);
        launch.options()
                .forEach(option -> execStart.append(' ').append(quote(option).replace("$", "$$")));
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
                        launch.stopSeconds(),
                        command.equals("worker") ? LOW_PRIORITY : "",
                        user ? "default.target" : "multi-user.target",
                        launch.workingDirectory().toString().replace("%", "%%"),
                        quote("JAVA_HOME=" + launch.javaHome()),
                        ExitCode.REMOVED);
    }

    /** Quotes a word for systemd, escaping specifiers. Variables are expanded only in arguments. */
    static String quote(String argument) {
        return '"' + argument.replace("\\", "\\\\").replace("\"", "\\\"").replace("%", "%%") + '"';
    }
}
