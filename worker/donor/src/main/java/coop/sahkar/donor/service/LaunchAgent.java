package coop.sahkar.donor.service;

import com.google.common.xml.XmlEscapers;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A LaunchAgent of macOS, which runs a command whenever its user is logged in.
 *
 * @param home the user's home folder
 * @param domain such as {@code gui/501}
 */
public record LaunchAgent(String command, Path home, String domain, Runner runner)
        implements ServiceManager {
    /** launchd unloads an agent in the background. */
    private static final int MAX_UNLOAD_SECONDS = 600;

    /** launchd sets it to the job's label. */
    private static final String LABEL_VARIABLE = "XPC_SERVICE_NAME";

    private static final String LABEL_PREFIX = "coop.sahkar.";

    /**
     * Returns the code with which a command exits. launchd restarts an agent after every code but
     * 0, so one that a restart cannot help reports success there; its log has the error.
     */
    public static int exitCode(int code, String command, Map<String, String> environment) {
        return runs(command, environment) && (code == ExitCode.USAGE || code == ExitCode.REMOVED)
                ? ExitCode.OK
                : code;
    }

    static boolean runs(String command, Map<String, String> environment) {
        return (LABEL_PREFIX + command).equals(environment.get(LABEL_VARIABLE));
    }

    private String label() {
        return LABEL_PREFIX + command;
    }

    private Path log() {
        return home.resolve("Library/Logs/sahkar-" + command + ".log");
    }

    @Override
    public Path file() {
        return home.resolve("Library/LaunchAgents/" + label() + ".plist");
    }

    @Override
    public String render(Launch launch) {
        String arguments =
                Stream.concat(Stream.of(launch.launcher(), command), launch.options().stream())
                        .map(LaunchAgent::string)
                        .collect(Collectors.joining());
        return """
        <?xml version="1.0" encoding="UTF-8"?>
        <!-- Written by 'sahkar service install', which writes it anew each time. -->
        <plist version="1.0">
        <dict>
          <key>Label</key>%s
          <key>ProgramArguments</key><array>%s</array>
          <key>EnvironmentVariables</key><dict><key>JAVA_HOME</key>%s<key>%s</key>%s</dict>
          <key>WorkingDirectory</key>%s
          <key>RunAtLoad</key><true/>
          <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
          <key>ThrottleInterval</key><integer>10</integer>
          <key>ExitTimeOut</key><integer>%d</integer>
          <!-- Other types are throttled, and may get only the efficiency cores. -->
          <key>ProcessType</key><string>Interactive</string>
          <key>Nice</key><integer>%d</integer>
          <key>StandardErrorPath</key>%s
        </dict>
        </plist>
        """
                .formatted(
                        string(label()),
                        arguments,
                        string(launch.javaHome()),
                        LABEL_VARIABLE,
                        string(label()),
                        string(launch.workingDirectory()),
                        launch.stopSeconds(),
                        command.equals("worker") ? 10 : 0,
                        string(log()));
    }

    private static String string(Object value) {
        return "<string>" + XmlEscapers.xmlContentEscaper().escape(value.toString()) + "</string>";
    }

    @Override
    public List<String> start() throws InterruptedException {
        unload();
        runner.runOrFail(List.of("launchctl", "bootstrap", domain, file().toString()));
        return List.of(
                "The %s is running, and starts whenever you log in.".formatted(command),
                "Logs: " + log());
    }

    private void unload() throws InterruptedException {
        String script =
                """
                launchctl bootout "$0" 2>/dev/null
                left=$1
                while launchctl print "$0" >/dev/null 2>&1; do
                    [ $((left -= 1)) -gt 0 ] || exit 1
                    sleep 1
                done
                """;
        if (runner.run(List.of("sh", "-c", script, domain + "/" + label(), "" + MAX_UNLOAD_SECONDS))
                != 0) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The %s does not stop; its log is %s.".formatted(command, log()));
        }
    }

    @Override
    public int show() throws InterruptedException {
        int exitCode = runner.run(List.of("launchctl", "list", label()));
        return exitCode == 0
                ? runner.run(List.of("tail", "-n", "20", log().toString()))
                : ExitCode.FAILED;
    }

    @Override
    public void remove() throws IOException, InterruptedException {
        unload();
        Files.delete(file());
    }
}
