package coop.sahkar.deploy.server.home;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.TextFile;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The model that {@code sahkar home} was asked to add. A file names it until it is served, so that
 * a later start resumes it.
 */
final class PendingModel implements AutoCloseable {
    private static final String FILE = "pending-model";

    /** A mistyped name is not tried for ever. */
    private static final int MAX_FAILURES = 3;

    private static final Pattern FORMAT = Pattern.compile("(\\d) (.+)", Pattern.DOTALL);

    /** Exit codes from here on mean that a signal has ended the process. */
    private static final int SIGNALLED = 128;

    private final Path file;
    private final List<String> commonOptions;
    private final Consumer<String> output;
    private String model = "";
    private int failures;
    private boolean due;
    private volatile @Nullable ChildCommand process;

    /** Takes the model from the command line, or if that is empty, the one that is left over. */
    PendingModel(Path data, String asked, List<String> commonOptions, Consumer<String> output)
            throws IOException {
        this.file = data.resolve(FILE);
        this.commonOptions = commonOptions;
        this.output = output;
        Matcher saved = FORMAT.matcher(Files.exists(file) ? TextFile.read(file) : "");
        if (saved.matches()) {
            failures = Integer.parseInt(saved.group(1));
            model = saved.group(2);
        }
        if (!asked.isEmpty()) {
            String absolute = new File(asked).exists() ? new File(asked).getAbsolutePath() : asked;
            if (!model.isEmpty() && !model.equals(absolute)) {
                output.accept(
                        "%s was not added completely; 'sahkar publish' resumes it."
                                .formatted(model));
            }
            model = absolute;
            failures = 0;
            save();
        } else if (!model.isEmpty()) {
            output.accept(
                    "Resuming %s, which the last start did not finish adding.".formatted(model));
        }
        retry();
    }

    /** True if {@link #start} should be called. */
    boolean isDue() {
        return due && process == null && !model.isEmpty();
    }

    /** Makes the model due again, unless it has been added. */
    void retry() {
        due = true;
    }

    void start() throws IOException {
        due = false;
        output.accept("Adding %s ...".formatted(model));
        process =
                new ChildCommand(
                        List.of("publish", "--replace"),
                        commonOptions,
                        List.of("--", model),
                        Redirect.DISCARD);
    }

    /** Returns true once, when the model has been added. */
    boolean hasFinished() throws IOException, InterruptedException {
        ChildCommand running = process;
        if (running == null || running.isAlive()) {
            return false;
        }
        process = null;
        int exitCode = running.awaitExit();
        if (exitCode >= SIGNALLED) {
            return false;
        }
        boolean again =
                (exitCode == ExitCode.FAILED || exitCode == ExitCode.UNREACHABLE)
                        && ++failures < MAX_FAILURES;
        if (exitCode != ExitCode.OK) {
            output.accept(
                    "%s was not added%s. To retry now, or with the options named above, run 'sahkar publish' in another terminal."
                            .formatted(model, again ? "; the next start tries again" : ""));
        }
        if (again) {
            save();
        } else {
            model = "";
            Files.deleteIfExists(file);
        }
        return exitCode == ExitCode.OK;
    }

    private void save() throws IOException {
        AtomicFiles.write(file, (failures + " " + model).getBytes(StandardCharsets.UTF_8));
    }

    @Override
    public void close() {
        ChildCommand running = process;
        process = null;
        if (running != null) {
            running.close();
        }
    }
}
