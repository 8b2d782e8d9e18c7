package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.Release;
import coop.sahkar.base.process.SahkarHome;
import coop.sahkar.donor.install.BetterBackend;
import coop.sahkar.donor.install.GpuDrivers;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.host.HardwareReport;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Describes this machine and its worker, ready to paste: without names, addresses or folders. */
final class BugReport {
    /** The switches of llama.cpp and OpenMP. */
    private static final Pattern SWITCH =
            Pattern.compile("(GGML|KMP|OMP|CUDA_VISIBLE)_\\w+=[\\w,.]{0,16}");

    /** The folders of an absolute path, whose names may contain spaces. */
    private static final Pattern FOLDERS =
            Pattern.compile("(?<![\\w.])(?:[A-Za-z]:)?[/\\\\]++(?:[^/\\\\:;\\n]++[/\\\\])++");

    /** A model's name, which self-tests and the errors of shards give after the layers. */
    private static final Pattern MODEL_NAME =
            Pattern.compile("(layers? \\d+(?: to \\d+)? of )[\\w.+-]*\\w");

    private BugReport() {}

    /**
     * Prints the report.
     *
     * @param llama see {@link SpeedReport#print}
     */
    static void print(Path workerFolder, @Nullable Path llama, Consumer<String> terminal) {
        Consumer<String> output = line -> terminal.accept("  " + withoutNames(line));
        terminal.accept("Hardware report; please paste it into a bug report:");
        output.accept(
                "sahkar %s, Java %s, %s %s %s, %s of RAM"
                        .formatted(
                                Release.current().name(),
                                Runtime.version(),
                                System.getProperty("os.name"),
                                System.getProperty("os.version").replaceFirst("-.*", ""),
                                System.getProperty("os.arch"),
                                ByteSizes.format(Machine.read().memoryBytes())));
        GpuDrivers drivers = GpuDrivers.detect();
        drivers.describe().forEach(output);
        System.getenv().entrySet().stream()
                .map(Object::toString)
                .filter(SWITCH.asMatchPredicate())
                .sorted()
                .forEach(output);
        Optional.ofNullable(SahkarHome.folderOrNull())
                .flatMap(home -> BetterBackend.find(home, drivers, drivers.backends()))
                .ifPresent(better -> output.accept(better.notice()));
        List<String> worker = HardwareReport.read(workerFolder);
        output.accept(
                worker.isEmpty()
                        ? "No worker of this release has run here."
                        : "The worker, as it last ran:");
        worker.forEach(line -> output.accept("  " + line));
        SpeedReport.print(llama, output);
    }

    static String withoutNames(String line) {
        return MODEL_NAME.matcher(FOLDERS.matcher(line).replaceAll(".../")).replaceAll("$1a model");
    }
}
