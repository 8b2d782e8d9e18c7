package coop.sahkar.coordinator.crash;

import coop.sahkar.testing.TestDefaults;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Runs a program in a process that is paused before each file system change, and copies its folder
 * at each pause: the copy is what a {@code kill -9} at that point would leave behind. Can also
 * simulate a full disk from a given step on.
 */
final class CrashRunner {
    private static final int MAX_STEPS = 5_000;
    private static final int PROCEED = 1;

    /**
     * The state that one crash leaves behind.
     *
     * @param step the index of the step
     * @param before the operation that the process was about to perform
     * @param changed the files changed since the previous crash point, with numbers masked
     * @param folder a copy of the folder
     * @param acknowledged the number of acknowledged commands
     * @param attempted the number of commands sent
     */
    record CrashState(
            int step, String before, String changed, Path folder, int acknowledged, int attempted) {
        /** The key by which similar crash points are grouped. */
        String kind() {
            return changed + " then " + before;
        }
    }

    /** The outcome of a run with a full disk. */
    record FullDiskResult(CrashState state, int exitCode, String stderr) {}

    private final Path scratch;

    /**
     * Creates a runner.
     *
     * @param scratch a folder used only by this run
     */
    CrashRunner(Path scratch) {
        this.scratch = scratch;
    }

    /** Why this machine cannot run crash tests; empty if it can. */
    static Optional<String> unsupportedReason() {
        return System.getProperty("os.name").equals("Linux")
                ? Optional.empty()
                : Optional.of("the instrumented JDK file classes are specific to Linux");
    }

    /**
     * Runs a program to completion.
     *
     * @param program a class with a {@code main} that calls {@link FileSteps#arm}; its only
     *     argument is its working folder
     * @return one state per change, and one before the first operation of each kind, including the
     *     end
     */
    List<CrashState> run(Class<?> program) throws IOException, InterruptedException {
        Path folder = folder();
        Process process = start(program, folder);
        List<CrashState> all = new ArrayList<>();
        try (BufferedReader stdout = process.inputReader(StandardCharsets.US_ASCII)) {
            String line = stdout.readLine();
            SortedMap<String, String> before = new TreeMap<>();
            Set<String> operations = new HashSet<>();
            for (int step = 0; line != null && step < MAX_STEPS; step++) {
                sendSignal(process, "STOP");
                SortedMap<String, String> now = fingerprint(folder);
                if (operations.add(line.split(" ", 2)[0]) || !now.equals(before)) {
                    Path copy = scratch.resolve("remains-" + step);
                    copy(folder, copy);
                    all.add(state(step, line, describeChange(before, now), copy));
                    before = now;
                }
                sendSignal(process, "CONT");
                reply(process, PROCEED);
                line = stdout.readLine();
            }
            awaitEnd(program, process);
            if (process.exitValue() != 0) {
                throw new IOException("%s: %s".formatted(program, Files.readString(errors())));
            }
        } finally {
            process.destroyForcibly();
        }
        return all;
    }

    /**
     * Runs a program whose disk is full from the given step on.
     *
     * @return its final state; the disk never fills if the program has fewer steps
     */
    FullDiskResult runWithFullDisk(Class<?> program, int fullFrom)
            throws IOException, InterruptedException {
        Path folder = folder();
        Process process = start(program, folder);
        try (BufferedReader stdout = process.inputReader(StandardCharsets.US_ASCII)) {
            String last = "nothing 0 0";
            String line = stdout.readLine();
            for (int step = 0; line != null && step < MAX_STEPS; step++) {
                last = line;
                reply(process, step < fullFrom ? PROCEED : FileSteps.FULL);
                line = stdout.readLine();
            }
            awaitEnd(program, process);
            return new FullDiskResult(
                    state(fullFrom, last, "full disk", folder),
                    process.exitValue(),
                    Files.readString(errors()));
        } finally {
            process.destroyForcibly();
        }
    }

    private Path folder() throws IOException {
        return Files.createDirectories(scratch.resolve("life"));
    }

    private void awaitEnd(Class<?> program, Process process)
            throws IOException, InterruptedException {
        if (!process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS)) {
            throw new IOException(
                    "%s did not exit: %s".formatted(program, Files.readString(errors())));
        }
    }

    private static void reply(Process process, int reply) throws IOException {
        process.getOutputStream().write(reply);
        process.getOutputStream().flush();
    }

    private Process start(Class<?> program, Path folder) throws IOException {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.add("-javaagent:" + FileStepsAgent.jar(scratch));
        command.addAll(List.of("-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xshare:auto"));
        command.add("--enable-native-access=ALL-UNNAMED");
        command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(program.getName(), folder.toString()));
        return new ProcessBuilder(command).redirectError(errors().toFile()).start();
    }

    private Path errors() {
        return scratch.resolve("errors.txt");
    }

    /** Stops or resumes all threads of the process, whatever they are doing. */
    private static void sendSignal(Process process, String signal)
            throws IOException, InterruptedException {
        // The shell's built-in, because minimal systems have no kill program.
        new ProcessBuilder("/bin/sh", "-c", "kill -" + signal + " " + process.pid())
                .start()
                .waitFor();
    }

    private static CrashState state(int step, String line, String changed, Path folder) {
        String[] fields = line.split(" ", -1);
        return new CrashState(
                step,
                fields[0],
                changed,
                folder,
                Integer.parseInt(fields[1]),
                Integer.parseInt(fields[2]));
    }

    /** A fingerprint per file, which changes whenever the file does. */
    private static SortedMap<String, String> fingerprint(Path folder) throws IOException {
        SortedMap<String, String> fingerprint = new TreeMap<>();
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path file : files.toList()) {
                var attributes =
                        Files.readAttributes(
                                file, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
                String content =
                        attributes.isRegularFile()
                                ? attributes.size() + " " + attributes.lastModifiedTime()
                                : "";
                fingerprint.put(
                        folder.relativize(file).toString(), attributes.fileKey() + " " + content);
            }
        }
        return fingerprint;
    }

    /** Describes the changed files with numbers masked, so that all log segments look alike. */
    private static String describeChange(Map<String, String> before, Map<String, String> now) {
        SortedMap<String, String> all = new TreeMap<>(before);
        all.putAll(now);
        return all.keySet().stream()
                .filter(file -> !String.valueOf(before.get(file)).equals(now.get(file)))
                .map(file -> sign(before, now, file) + Path.of(file).getFileName())
                .map(file -> file.replaceAll("[0-9]+", "#"))
                .distinct()
                .collect(Collectors.joining(" "));
    }

    private static String sign(Map<String, String> before, Map<String, String> now, String file) {
        if (!before.containsKey(file)) {
            return "+";
        }
        return now.containsKey(file) ? "" : "-";
    }

    static void copy(Path from, Path to) throws IOException {
        try (Stream<Path> files = Files.walk(from)) {
            for (Path file : files.toList()) {
                Files.copy(
                        file,
                        to.resolve(from.relativize(file).toString()),
                        StandardCopyOption.COPY_ATTRIBUTES);
            }
        }
    }
}
