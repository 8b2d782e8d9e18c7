package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.deploy.cli.restart.WatchdogMain;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A coordinator or worker process that a test can signal and kill. */
final class Node implements AutoCloseable {
    private static final int EXIT_TIMEOUT_SECONDS = 10;

    private final String id;
    private final Process process;
    private final Path log;

    private Node(String id, Process process, Path log) {
        this.id = id;
        this.process = process;
        this.log = log;
    }

    /**
     * Starts a command of the distribution.
     *
     * @param builder the command, with nothing redirected yet
     * @param scratch the folder for its log; a restarted node appends to the same log
     */
    static Node start(ProcessBuilder builder, String id, Path scratch) throws IOException {
        Path log = scratch.resolve(id + ".log");
        builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        return new Node(id, builder.start(), log);
    }

    String id() {
        return id;
    }

    long pid() {
        return process.pid();
    }

    boolean alive() {
        return process.isAlive();
    }

    int exitCode() {
        return process.exitValue();
    }

    /** Everything that the process has printed. */
    String output() {
        try {
            return Files.readString(log, StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Waits until the process has printed this text. */
    void awaitOutput(String text) {
        await().untilAsserted(() -> assertThat(output()).contains(text));
    }

    void closeInput() throws IOException {
        process.getOutputStream().close();
    }

    /** Kills the process with SIGKILL. A watchdog's worker is killed too, as by a power cut. */
    void kill() throws InterruptedException {
        boolean watchdog =
                process.info().commandLine().orElse("").contains(WatchdogMain.class.getName());
        List<ProcessHandle> workers = watchdog ? process.children().toList() : List.of();
        process.destroyForcibly();
        workers.forEach(ProcessHandle::destroyForcibly);
        process.waitFor();
    }

    /** Sends a signal by its name, such as STOP or CONT. */
    void signal(String name) throws IOException, InterruptedException {
        new ProcessBuilder("kill", "-" + name, Long.toString(pid())).start().waitFor();
    }

    /**
     * The process's resident memory, including shared file pages. First makes the JVM return freed
     * native memory to the system, as a worker does by itself every ten seconds.
     */
    long residentBytes() throws IOException, InterruptedException {
        String jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd").toString();
        Process trim =
                new ProcessBuilder(jcmd, Long.toString(pid()), "System.trim_native_heap")
                        .redirectErrorStream(true)
                        .start();
        String output = new String(trim.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (trim.waitFor() != 0) {
            throw new IOException("jcmd failed: " + output);
        }
        return statusKilobytes("VmRSS:") * 1024;
    }

    private long statusKilobytes(String field) throws IOException {
        return Files.readAllLines(Path.of("/proc", Long.toString(pid()), "status")).stream()
                .filter(line -> line.startsWith(field))
                .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")))
                .findFirst()
                .orElseThrow();
    }

    /** Sends SIGTERM, and SIGKILL if the process does not exit in time. */
    @Override
    public void close() {
        process.destroy();
        try {
            if (!process.waitFor(EXIT_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                kill();
            }
        } catch (InterruptedException e) {
            process.destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }
}
