package coop.sahkar.donor.service;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.donor.WorkerFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * A script in the user's Startup folder, which runs the worker in a minimized window at sign-in.
 *
 * @param appData the user's {@code %APPDATA%}
 * @param dataFolder the worker's data folder
 */
public record WindowsStartup(Path appData, Path dataFolder, Consumer<String> note)
        implements ServiceManager {
    @Override
    public Path file() {
        return appData.resolve("Microsoft/Windows/Start Menu/Programs/Startup/Sahkar worker.cmd");
    }

    @Override
    public String render(Launch launch) {
        String options =
                launch.options().stream()
                        .map(option -> " " + quote(option))
                        .collect(Collectors.joining());
        // The first line makes cmd.exe read the others as UTF-8.
        return String.join(
                "\r\n",
                "@chcp 65001 >nul",
                "@set " + AutomaticStart.VARIABLE + "=yes",
                "@cd /d " + quote(launch.workingDirectory().toString()),
                "@start \"Sahkar worker\" /min cmd /c call "
                        + quote(launch.launcher().toString())
                        + " worker"
                        + options,
                "");
    }

    private static String quote(String word) {
        if (word.matches("(?s).*[\"%^\\p{Cc}].*")) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "A Windows script cannot pass on '%s'; put that option into the settings file."
                            .formatted(word));
        }
        return '"' + word.replaceFirst("\\\\$", "\\\\.") + '"';
    }

    @Override
    public List<String> start() throws InterruptedException {
        stop();
        try {
            // The worker inherits these streams, so nothing may wait for their end.
            new ProcessBuilder("cmd", "/c", "call", file().toString())
                    .inheritIO()
                    .start()
                    .waitFor();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED, "%s cannot be run (%s).".formatted(file(), e.getMessage()), e);
        }
        return List.of(
                "The worker is running in a minimized window, and starts whenever you sign in.");
    }

    private void stop() {
        WorkerFolder folder = new WorkerFolder(dataFolder);
        folder.workerPid()
                .flatMap(ProcessHandle::of)
                .ifPresent(worker -> {
                    folder.requestDrain(worker);
                    worker.onExit().join(); // Its drain timeout bounds this.
                });
    }

    @Override
    public int show() {
        boolean running = new WorkerFolder(dataFolder).workerPid().isPresent();
        note.accept(
                "The worker is %s, and %s at sign-in. Logs: %s"
                        .formatted(
                                running ? "running" : "not running",
                                Files.exists(file()) ? "starts" : "does not start",
                                dataFolder.resolveSibling("logs")));
        return running ? ExitCode.OK : ExitCode.FAILED;
    }

    @Override
    public void remove() throws IOException {
        Files.delete(file());
        stop();
    }
}
