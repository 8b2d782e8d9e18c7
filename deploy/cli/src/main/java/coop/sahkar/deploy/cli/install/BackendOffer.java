package coop.sahkar.deploy.cli.install;

import coop.sahkar.base.LlamaArchive;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.cli.support.Settings;
import coop.sahkar.deploy.cli.support.StartQuestion;
import coop.sahkar.donor.install.BetterBackend;
import coop.sahkar.donor.install.GpuDrivers;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.llama.binding.DownloadedRelease;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/**
 * Offers a better llama.cpp before a command starts workers. A pool's installer downloads it
 * unasked.
 */
public final class BackendOffer {
    @Spec(Spec.Target.MIXEE)
    private CommandSpec spec = CommandSpec.create();

    @Option(
            names = "--download-backend",
            arity = "1",
            paramLabel = "yes|no",
            description =
                    "Whether to download the llama.cpp that suits this machine, such as CUDA's or one that reads images, if it is missing. Default: ask once in a terminal; otherwise no, unless a worker cannot run without it.")
    private @Nullable Boolean download;

    /**
     * Makes the offer, and says so if workers will use a slower backend.
     *
     * @param usesGpu false if the donor has switched the GPU off
     */
    public void run(boolean usesGpu, Consumer<String> note) throws InterruptedException {
        Path home = SahkarHome.folderOrNull();
        if (home == null) {
            return;
        }
        GpuDrivers drivers = GpuDrivers.detect();
        String chosen = usesGpu && Machine.mayHaveGpus() ? configuredBackend() : "cpu";
        List<String> backends = chosen.equals("auto") ? drivers.backends() : List.of(chosen);
        if (chosen.equals("auto")) {
            drivers.driverAdvice().ifPresent(note);
            drivers.obstacle(backends.getFirst())
                    .ifPresent(reason ->
                            note.accept(
                                    "The fastest backend, %s, is not used: %s."
                                            .formatted(backends.getFirst(), reason)));
        }
        Optional<BetterBackend> better = BetterBackend.find(home, drivers, backends);
        if (better.filter(BetterBackend::isForCpu).isPresent()
                && "off".equals(System.getenv(LlamaArchive.MIRROR_VARIABLE))) {
            return;
        }
        try {
            if (better.isPresent()
                    && (download == null ? ask(better.get(), home, note) : download)) {
                install(chosen);
            }
        } catch (IOException e) {
            note.accept("llama.cpp was not downloaded (%s).".formatted(FileErrors.reason(e)));
        }
        BetterBackend.find(home, drivers, backends).map(BetterBackend::notice).ifPresent(note);
    }

    /** For a worker with an external engine, which needs only llama.cpp's tokenizer. */
    public void runIfRequired(Consumer<String> note) throws InterruptedException {
        Path home = SahkarHome.folderOrNull();
        if (home != null
                && BetterBackend.find(home, GpuDrivers.detect(), List.of("cpu"))
                        .filter(BetterBackend::required)
                        .isPresent()) {
            run(false, note);
        }
    }

    private String configuredBackend() {
        return spec.defaultValueProvider() instanceof Settings settings
                ? settings.value("llama.backend").orElse("auto").toLowerCase(Locale.ROOT)
                : "auto";
    }

    private boolean ask(BetterBackend better, Path home, Consumer<String> note)
            throws IOException, InterruptedException {
        Path declined = DownloadedRelease.of(home).root().resolve("declined-" + better.backend());
        if (better.required() || Files.exists(declined) || !StartQuestion.isPossible(spec.name())) {
            return better.required();
        }
        Optional<Boolean> reply = StartQuestion.ask(better.question(), note);
        if (!reply.orElse(true)) {
            Files.createDirectories(declined.getParent());
            Files.write(declined, new byte[0]);
        }
        return reply.orElse(false);
    }

    /** In a process of its own, since its test loads every GPU backend for good. */
    private void install(String backend) throws IOException, InterruptedException {
        List<String> arguments = new ArrayList<>(List.of("llama", "--backend=" + backend));
        Optional.ofNullable(spec.findOption("--config").<Path>getValue())
                .ifPresent(file -> arguments.add("--config=" + file));
        Process process = new ProcessBuilder(SahkarHome.command(arguments)).inheritIO().start();
        try (ResourceScope lifetime = new ResourceScope()) {
            lifetime.<AutoCloseable>add(process::destroy);
            process.waitFor();
        }
    }
}
