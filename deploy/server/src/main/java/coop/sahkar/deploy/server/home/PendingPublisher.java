package coop.sahkar.deploy.server.home;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.model.PendingModel;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.worker.external.api.EngineAddress;
import coop.sahkar.worker.external.api.EngineException;
import coop.sahkar.worker.external.api.EngineModel;
import coop.sahkar.worker.external.api.ExternalEngine;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Adds the {@link PendingModel} with {@code sahkar publish}, for as long as its file names it. */
final class PendingPublisher implements AutoCloseable {
    /** A mistyped name is not tried for ever. */
    private static final int MAX_FAILURES = 3;

    /** Exit codes from here on mean that a signal has ended the process. */
    private static final int SIGNALLED = 128;

    private final Path data;
    private final List<String> commonOptions;
    private final Consumer<String> output;
    private final Deque<String> queued = new ArrayDeque<>();
    private @Nullable PendingModel model;
    private boolean due;
    private volatile @Nullable ChildCommand process;

    /** Takes the model from the command line, or if that is empty, the one that is left over. */
    PendingPublisher(
            Path data,
            String asked,
            boolean withoutDraft,
            List<String> commonOptions,
            Consumer<String> output)
            throws IOException {
        this.data = data;
        this.commonOptions = commonOptions;
        this.output = output;
        model = PendingModel.read(data).orElse(null);
        if (!asked.isEmpty()) {
            String absolute = new File(asked).exists() ? new File(asked).getAbsolutePath() : asked;
            if (model != null && !model.reference().equals(absolute)) {
                output.accept(
                        "%s was not added completely; 'sahkar publish' resumes it."
                                .formatted(model.reference()));
            }
            model = new PendingModel(absolute, 0, withoutDraft);
            model.write(data);
        } else if (model != null) {
            output.accept(
                    "Resuming %1$s, which the last start did not finish adding; 'sahkar models rm %1$s' stops that."
                            .formatted(model.reference()));
        }
        retry();
    }

    /** Queues the GGUF files of an engine's models, and says what to type for the others. */
    void addModelsOf(EngineAddress address) throws IOException, InterruptedException {
        try (ExternalEngine engine = ExternalEngine.connect(address)) {
            for (EngineModel listed : engine.models()) {
                Optional<String> file = listed.file().filter(Files::isReadable).map(Path::toString);
                if (file.isEmpty()) {
                    output.accept(
                            "%s names no GGUF file for %s that you can read. To offer that model, run 'sahkar publish hf.co/USER/REPO --no-weights' with a GGUF repository of it."
                                    .formatted(
                                            engine.product(), TerminalText.escape(listed.name())));
                } else if (!queued.contains(file.get())
                        && (model == null || !model.reference().equals(file.get()))) {
                    queued.add(file.get());
                }
            }
        } catch (EngineException e) {
            output.accept(
                    "The engine's models were not added, because %s. Once it runs, restart this command, or use 'sahkar publish MODEL'."
                            .formatted(e.getMessage()));
        }
        takeQueued();
    }

    private void takeQueued() throws IOException {
        if (model == null && !queued.isEmpty()) {
            model = new PendingModel(queued.remove(), 0, false);
            model.write(data);
            retry();
        }
    }

    /** True if {@link #start} should be called. */
    boolean isDue() {
        return due && process == null && model != null;
    }

    /** Makes the model due again, unless it has been added. */
    void retry() {
        due = true;
    }

    void start() throws IOException {
        String reference = Objects.requireNonNull(model).reference();
        due = false;
        output.accept("Adding %s ...".formatted(reference));
        process =
                new ChildCommand(
                        List.of("publish", "--replace"),
                        commonOptions,
                        model.withoutDraft()
                                ? List.of("--no-draft", "--", reference)
                                : List.of("--", reference),
                        Redirect.DISCARD);
    }

    /** Stops adding a model that {@code sahkar models rm} has taken back. */
    void stopIfRemoved() throws IOException {
        if (model != null && PendingModel.read(data).isEmpty()) {
            close();
            output.accept(
                    "%s was removed, and is no longer being added.".formatted(model.reference()));
            model = null;
            takeQueued();
        }
    }

    /** Returns true once, when the last model has been added. */
    boolean hasFinished() throws IOException, InterruptedException {
        ChildCommand running = process;
        if (running == null || running.isAlive() || model == null) {
            return false;
        }
        process = null;
        int exitCode = running.awaitExit();
        if (exitCode >= SIGNALLED) {
            return false;
        }
        boolean again =
                (exitCode == ExitCode.FAILED || exitCode == ExitCode.UNREACHABLE)
                        && queued.isEmpty()
                        && model.failures() + 1 < MAX_FAILURES
                        && PendingModel.read(data).isPresent();
        if (exitCode != ExitCode.OK && exitCode != ExitCode.MODEL_NOT_FOUND) {
            output.accept(
                    "%s was not added%s. To retry now, or with the options named above, run 'sahkar publish' in another terminal."
                            .formatted(
                                    model.reference(),
                                    again ? "; the next start tries again" : ""));
        }
        if (again) {
            model = new PendingModel(model.reference(), model.failures() + 1, model.withoutDraft());
            model.write(data);
        } else {
            model = null;
            PendingModel.delete(data);
            takeQueued();
        }
        return exitCode == ExitCode.OK && model == null;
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
