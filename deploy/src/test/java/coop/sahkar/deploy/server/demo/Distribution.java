package coop.sahkar.deploy.server.demo;

import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Runs the built {@code bin/sahkar}. By default its nodes use longer failure detector timeouts, and
 * its workers encode hidden states as they would between separate machines.
 */
public final class Distribution {
    /** The exit code and output of a command. */
    public record Run(int exitCode, String out, String err) {}

    private static final String CODECS =
            RingOptions.FAST_LINK_CODECS.stream().map(Enum::name).collect(Collectors.joining(","));

    private static final String JAVA_OPTIONS = "SAHKAR_JAVA_OPTS";

    private final Path built;
    private final Path scratch;
    private final String javaOptions;
    private final Map<String, String> settings;

    /**
     * Uses the build in {@code target}.
     *
     * @param scratch home directory of the started processes; also holds their temporary files
     */
    public Distribution(Path scratch) {
        this(scratch, System.getenv().getOrDefault(JAVA_OPTIONS, ""));
    }

    private Distribution(Path scratch, String javaOptions) {
        this(
                folder(),
                scratch,
                javaOptions,
                Map.of(
                        "SAHKAR_CODEC",
                        CODECS,
                        "SAHKAR_TIMEOUT_FACTOR",
                        Integer.toString(TestDefaults.TIMEOUT_FACTOR)));
    }

    private Distribution(
            Path built, Path scratch, String javaOptions, Map<String, String> settings) {
        this.settings = settings;
        this.built = built;
        this.scratch = scratch;
        this.javaOptions = javaOptions;
    }

    /**
     * Returns a distribution whose JVMs use the production JIT settings instead of those for short
     * tests.
     */
    public static Distribution withProductionJit(Path scratch) {
        return new Distribution(scratch, "");
    }

    /** Returns a copy with the production timeouts, for tests of failure detection. */
    public Distribution withDefaultTimeouts() {
        return new Distribution(built, scratch, javaOptions, Map.of("SAHKAR_CODEC", CODECS));
    }

    /**
     * Returns a copy that runs another build. It uses the default timeouts, because released builds
     * have no timeout factor.
     */
    public Distribution of(Path otherBuild) {
        return new Distribution(otherBuild, scratch, javaOptions, settings).withDefaultTimeouts();
    }

    /** Returns a copy that runs only the files that a pool's installer installs. */
    public Distribution asInstalledByDonor() {
        return new Distribution(DonorCopy.FOLDER, scratch, javaOptions, settings);
    }

    /** The launcher of {@link #asInstalledByDonor}. */
    public static Path donorLauncher() {
        return DonorCopy.FOLDER.resolve("bin/sahkar");
    }

    /** Starts a command with empty stdin and with temporary files in the scratch folder. */
    Process start(Path out, Path err, List<String> arguments) throws IOException {
        return command(arguments)
                .redirectInput(ProcessBuilder.Redirect.from(Path.of("/dev/null").toFile()))
                .redirectOutput(out.toFile())
                .redirectError(err.toFile())
                .start();
    }

    /** A command that is ready to start, with temporary files in the scratch folder. */
    public ProcessBuilder command(List<String> arguments) throws IOException {
        List<String> command = new ArrayList<>();
        command.add(built.resolve("bin/sahkar").toString());
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().keySet().removeIf(name -> name.startsWith("SAHKAR_"));
        builder.environment()
                .put(JAVA_OPTIONS, "-Djava.io.tmpdir=" + temporary() + " " + javaOptions);
        builder.environment().putAll(settings);
        builder.environment().put("HOME", scratch.toString());
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        return builder;
    }

    /** Returns the folder of the built distribution. */
    public static Path folder() {
        return Path.of("target/sahkar").toAbsolutePath();
    }

    /** The built bin/sahkar. */
    public static Path launcher() {
        return folder().resolve("bin/sahkar");
    }

    public static Path bundledModel() {
        return Path.of("target/sahkar/models/sahkar-tiny/sahkar-tiny-Q8_0.gguf").toAbsolutePath();
    }

    /** Runs a command to completion. */
    public Run run(String... arguments) throws IOException, InterruptedException {
        Path out = scratch.resolve("out.txt");
        Path err = scratch.resolve("err.txt");
        Process process = start(out, err, List.of(arguments));
        if (!process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new AssertionError("still running: " + Files.readString(err));
        }
        return new Run(process.exitValue(), Files.readString(out), Files.readString(err));
    }

    /** Returns the temporary directory of the started processes. */
    public Path temporary() throws IOException {
        return Files.createDirectories(scratch.resolve("tmp"));
    }

    /** Returns the worker processes whose data is in the scratch folder. */
    public List<ProcessHandle> workers() {
        return ProcessHandle.allProcesses()
                .filter(process -> commandLine(process).contains(scratch.toString()))
                .filter(process -> commandLine(process).contains("--exit-with-parent"))
                .toList();
    }

    /**
     * Reads {@code /proc}, because {@code ProcessHandle} omits the arguments of long command lines.
     */
    private static String commandLine(ProcessHandle process) {
        try {
            return Files.readString(Path.of("/proc", Long.toString(process.pid()), "cmdline"));
        } catch (IOException gone) {
            return process.info().commandLine().orElse("");
        }
    }
}
