package coop.sahkar.deploy.demo;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Runs a small demo, and beside it the commands that are soon over, whose JVMs write down, as they
 * end, what they loaded, linked and found to be hot, so that later ones go on from there. The
 * launcher has them do it, and knows which command takes which record.
 */
public final class AotCacheRecorder implements AutoCloseable {
    /** Names to the launcher the folder that JVMs write to; the demo hands it on to its workers. */
    static final String VARIABLE = "SAHKAR_RECORD";

    /** How long a JVM may take to write. */
    static final int WRITE_SECONDS = 120;

    private static final int LIMIT_SECONDS = 600;

    /** A head and a tail, with a link between. */
    private static final String WORKERS = "2";

    /** What 'sahkar demo' says when its pool serves. */
    private static final Pattern READY = Pattern.compile("demo: ready after .* at http://(\\S+)");

    /** What 'sahkar prepare --tour' says when all commands have run. */
    public static final String TOUR_DONE = "prepare: every command has run";

    private static final Pattern TOURED = Pattern.compile(Pattern.quote(TOUR_DONE));

    private static final int POLL_MILLIS = 100;

    /**
     * What records are called, by the command, of those that share one, that they are best for, and
     * a command that tries them.
     */
    private static final Map<String, List<String>> RECORDS =
            Map.of(
                    "worker", List.of("worker", "--help"),
                    "coordinator", List.of("coordinator", "--help"),
                    "command", List.of("version"));

    private final Path launcher;
    private final Path records;
    private final DemoFolder scratch;
    private final List<Process> started = new ArrayList<>(); // guarded by this

    private AotCacheRecorder(Path launcher, Path records, DemoFolder scratch) {
        this.launcher = launcher;
        this.records = records;
        this.scratch = scratch;
    }

    /** Whether this process belongs to a demo that is run for the records. */
    static boolean records() {
        return System.getenv(VARIABLE) != null;
    }

    /**
     * Makes the folder for the records.
     *
     * @param launcher bin/sahkar of the distribution
     * @param records where the launcher looks for those of this JDK and this build
     * @throws DemoException in a sentence, if nothing can be written there
     */
    public static AotCacheRecorder in(Path launcher, Path records) {
        try {
            Files.createDirectories(records);
            // Beside the records, so that what is whole can be moved to its place in one step.
            return new AotCacheRecorder(launcher, records, DemoFolder.make(records));
        } catch (IOException e) {
            throw new DemoException("Nothing can be written to %s.".formatted(records), e);
        }
    }

    /** Whether there are records, and JVMs take them. */
    public boolean done() throws InterruptedException {
        for (var record : RECORDS.entrySet()) {
            if (!Files.exists(place(record.getKey()))
                    || end(start("try", "-XX:AOTMode=on", record.getValue())) != 0) {
                return false;
            }
        }
        return true;
    }

    /**
     * Records, and removes what was recorded of earlier builds.
     *
     * @throws DemoException in a sentence, if the demo fails or leaves no record
     */
    public void record() throws InterruptedException {
        Process demo = start("demo", "", List.of("demo", "--workers", WORKERS));
        String pool = await(demo, "demo", READY).group(1);
        Process tour = start("tour", "", List.of("prepare", "--tour", pool));
        await(tour, "tour", TOURED);
        demo.destroy(); // all write at the same time
        end(tour);
        end(demo);
        try {
            for (String name : RECORDS.keySet()) {
                Path written = scratch.path().resolve(name).resolve("new.aot");
                if (!Files.exists(written)) {
                    throw failure("Nothing was recorded of '%s'".formatted(name), "demo");
                }
                try (FileChannel file = FileChannel.open(written, StandardOpenOption.WRITE)) {
                    file.force(true); // or a power cut might leave half of it in its place
                }
                Files.move(written, place(name), StandardCopyOption.ATOMIC_MOVE);
            }
            removeOthers();
        } catch (IOException e) {
            throw new DemoException("The records cannot be kept: " + e.getMessage() + ".", e);
        }
    }

    /** Waits until a process has said something. */
    private MatchResult await(Process process, String name, Pattern words)
            throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_SECONDS);
        while (System.nanoTime() < end) {
            boolean ended = !process.isAlive();
            try {
                Matcher said = words.matcher(Files.readString(output(name)));
                if (said.find()) {
                    return said.toMatchResult();
                }
            } catch (IOException e) {
                throw new DemoException("%s cannot be read.".formatted(output(name)), e);
            }
            if (ended) {
                break;
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
        throw failure("The %s came to no end".formatted(name), name);
    }

    private DemoException failure(String what, String process) {
        return new DemoException(
                "%s. It said:\n%s".formatted(what, NodeProcess.lastWords(output(process))));
    }

    /** How large the records are together. */
    public long bytes() {
        return RECORDS.keySet().stream().mapToLong(name -> place(name).toFile().length()).sum();
    }

    private Path place(String name) {
        return records.resolve(name + ".aot");
    }

    private Path output(String process) {
        return scratch.path().resolve(process + ".txt");
    }

    private static int end(Process process) throws InterruptedException {
        if (!process.waitFor(LIMIT_SECONDS, TimeUnit.SECONDS)) {
            throw new DemoException(
                    "A process of the demo took more than %d seconds.".formatted(LIMIT_SECONDS));
        }
        return process.exitValue();
    }

    /**
     * Starts a command.
     *
     * @param name of what it prints
     * @param javaOptions for its JVM; empty to have that write down how it starts
     */
    private synchronized Process start(String name, String javaOptions, List<String> arguments) {
        ProcessBuilder builder = new ProcessBuilder(launcher.toString());
        builder.command().addAll(arguments);
        builder.redirectErrorStream(true).redirectOutput(output(name).toFile());
        // An agent or an archive of somebody's own would keep the JVM from recording.
        builder.environment()
                .keySet()
                .removeIf(variable ->
                        variable.startsWith("SAHKAR_")
                                || variable.equals("JAVA_TOOL_OPTIONS")
                                || variable.equals("JDK_JAVA_OPTIONS"));
        // Nobody's settings, keys or certificates.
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

    /** Records of earlier builds lie beside, each in a folder named by a checksum. */
    private void removeOthers() throws IOException {
        try (DirectoryStream<Path> all =
                Files.newDirectoryStream(records.resolveSibling(""), "[0-9]*")) {
            for (Path other : all) {
                if (!other.equals(records)) {
                    DemoFolder.delete(other);
                }
            }
        }
    }

    @Override
    public synchronized void close() {
        for (Process process : started) {
            if (process.isAlive()) {
                List<ProcessHandle> all = process.descendants().toList();
                process.destroyForcibly();
                all.forEach(ProcessHandle::destroyForcibly);
            }
        }
        scratch.close();
    }
}
