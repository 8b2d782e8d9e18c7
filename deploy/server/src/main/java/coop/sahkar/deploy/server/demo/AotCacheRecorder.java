package coop.sahkar.deploy.server.demo;

import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Builds the JVM AOT caches for {@code sahkar prepare}. It runs a small demo and the short-lived
 * commands as a training run; on exit, each JVM writes the classes that it loaded and linked and
 * its hot methods. The launcher enables recording and picks the cache for each command.
 */
public final class AotCacheRecorder implements AutoCloseable {
    /** Tells the launcher which folder the JVMs write to; the demo passes it on to its workers. */
    static final String VARIABLE = "SAHKAR_RECORD";

    /** How long a JVM may take to write its cache. */
    static final int WRITE_SECONDS = 120;

    private static final int TIMEOUT_SECONDS = 600;

    /** Enough for a head, a tail and a link between them. */
    private static final String WORKERS = "2";

    /** The line that {@code sahkar demo} prints when its pool is ready. */
    private static final Pattern READY = Pattern.compile("demo: ready after .* at http://(\\S+)");

    /** The line that {@code sahkar prepare --tour} prints when all commands have run. */
    public static final String TOUR_DONE = "prepare: every command has run";

    private static final Pattern TOUR_DONE_PATTERN = Pattern.compile(Pattern.quote(TOUR_DONE));

    private static final int POLL_MILLIS = 100;

    /**
     * The caches, each named after the command that it suits best, with a command line that tests
     * it.
     */
    private static final Map<String, List<String>> CACHES =
            Map.of(
                    "worker", List.of("worker", "--help"),
                    "coordinator", List.of("coordinator", "--help"),
                    "command", List.of("version"));

    private final Path launcher;
    private final Path cacheFolder;
    private final DemoFolder scratch;
    private final List<Process> started = new ArrayList<>(); // guarded by this

    private AotCacheRecorder(Path launcher, Path cacheFolder, DemoFolder scratch) {
        this.launcher = launcher;
        this.cacheFolder = cacheFolder;
        this.scratch = scratch;
    }

    /** True if this process is part of the training run. */
    static boolean isTrainingRun() {
        return System.getenv(VARIABLE) != null;
    }

    /**
     * Creates the cache folder.
     *
     * @param launcher bin/sahkar of the distribution
     * @param cacheFolder the folder where the launcher looks for the caches of this JDK and build
     * @throws DemoException if the folder is not writable
     */
    public static AotCacheRecorder create(Path launcher, Path cacheFolder) {
        try {
            Files.createDirectories(cacheFolder);
            // Scratch space is on the same file system, so that finished caches can be moved
            // atomically.
            return new AotCacheRecorder(launcher, cacheFolder, DemoFolder.create(cacheFolder));
        } catch (IOException e) {
            throw new DemoException("Nothing can be written to %s.".formatted(cacheFolder), e);
        }
    }

    /** True if all caches exist and the JVM accepts them. */
    public boolean isPrepared() throws InterruptedException {
        for (var cache : CACHES.entrySet()) {
            if (!Files.exists(cacheFile(cache.getKey()))
                    || awaitExit(start("try", "-XX:AOTMode=on", cache.getValue())) != 0) {
                return false;
            }
        }
        return true;
    }

    /**
     * Records the caches and deletes those of earlier builds.
     *
     * @throws DemoException if the demo fails or a cache is not written
     */
    public void record() throws InterruptedException {
        Process demo = start("demo", "", List.of("demo", "--workers", WORKERS));
        String pool = await(demo, "demo", READY).group(1);
        Process tour = start("tour", "", List.of("prepare", "--tour", pool));
        await(tour, "tour", TOUR_DONE_PATTERN);
        demo.destroy(); // All JVMs write their caches concurrently.
        awaitExit(tour);
        awaitExit(demo);
        try {
            for (String name : CACHES.keySet()) {
                Path written = scratch.path().resolve(name).resolve("new.aot");
                if (!Files.exists(written)) {
                    throw failure("No startup cache was written for '%s'".formatted(name), "demo");
                }
                DurableFiles.rename(written, cacheFile(name));
            }
            deleteOldCaches();
        } catch (IOException e) {
            throw new DemoException(
                    "The startup caches cannot be saved: " + e.getMessage() + ".", e);
        }
    }

    /** Waits until the process's output matches the pattern. */
    private MatchResult await(Process process, String name, Pattern pattern)
            throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
        while (System.nanoTime() < deadline) {
            boolean exited = !process.isAlive();
            try {
                Matcher matcher = pattern.matcher(Files.readString(outputFile(name)));
                if (matcher.find()) {
                    return matcher.toMatchResult();
                }
            } catch (IOException e) {
                throw new DemoException("%s cannot be read.".formatted(outputFile(name)), e);
            }
            if (exited) {
                break;
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
        throw failure("The %s did not finish".formatted(name), name);
    }

    private DemoException failure(String message, String process) {
        return new DemoException(
                "%s. Its output:\n%s"
                        .formatted(message, NodeProcess.outputTail(outputFile(process))));
    }

    /** The total size of the caches. */
    public long bytes() {
        return CACHES.keySet().stream().mapToLong(name -> cacheFile(name).toFile().length()).sum();
    }

    private Path cacheFile(String name) {
        return cacheFolder.resolve(name + ".aot");
    }

    private Path outputFile(String process) {
        return scratch.path().resolve(process + ".txt");
    }

    private static int awaitExit(Process process) throws InterruptedException {
        if (!process.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
            throw new DemoException(
                    "A process of the demo took more than %d seconds.".formatted(TIMEOUT_SECONDS));
        }
        return process.exitValue();
    }

    /**
     * Starts a sahkar command.
     *
     * @param name the base name of its output file
     * @param javaOptions its JVM options; empty to record an AOT cache
     */
    private synchronized Process start(String name, String javaOptions, List<String> arguments) {
        ProcessBuilder builder = new ProcessBuilder(launcher.toString());
        builder.command().addAll(arguments);
        builder.redirectErrorStream(true).redirectOutput(outputFile(name).toFile());
        // A user's agent or CDS archive would prevent the JVM from recording.
        builder.environment()
                .keySet()
                .removeIf(variable ->
                        variable.startsWith("SAHKAR_")
                                || variable.equals("JAVA_TOOL_OPTIONS")
                                || variable.equals("JDK_JAVA_OPTIONS"));
        // Isolate it from the user's settings, keys and certificates.
        for (String kind : List.of("CONFIG", "DATA", "STATE")) {
            builder.environment().put("XDG_" + kind + "_HOME", scratch.path().toString());
        }
        if (javaOptions.isEmpty()) {
            builder.environment().put(VARIABLE, scratch.path().toString());
        } else {
            builder.environment().put("SAHKAR_JAVA_OPTS", javaOptions);
        }
        try {
            Process process = builder.start();
            started.add(process);
            process.getOutputStream().close();
            return process;
        } catch (IOException e) {
            throw new DemoException("%s cannot be run.".formatted(launcher), e);
        }
    }

    /** Deletes the caches of earlier builds: sibling folders that are named by checksum. */
    private void deleteOldCaches() throws IOException {
        try (DirectoryStream<Path> folders =
                Files.newDirectoryStream(cacheFolder.resolveSibling(""), "[0-9]*")) {
            for (Path other : folders) {
                if (!other.equals(cacheFolder)) {
                    DemoFolder.delete(other);
                }
            }
        }
    }

    @Override
    public synchronized void close() {
        for (Process process : started) {
            if (process.isAlive()) {
                List<ProcessHandle> descendants = process.descendants().toList();
                process.destroyForcibly();
                descendants.forEach(ProcessHandle::destroyForcibly);
            }
        }
        scratch.close();
    }
}
