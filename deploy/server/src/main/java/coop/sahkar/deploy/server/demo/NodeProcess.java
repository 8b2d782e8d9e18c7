package coop.sahkar.deploy.server.demo;

import coop.sahkar.deploy.server.network.NamespaceNetwork;
import coop.sahkar.worker.ring.RingOptions;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A worker or coordinator in a child process, started through the launcher as a user would. It
 * exits when its stdin pipe closes, so it cannot outlive this process.
 */
public final class NodeProcess implements AutoCloseable {
    /** Environment variables that the launcher reads, rather than a command. */
    private static final Set<String> LAUNCHER_VARIABLES =
            Set.of(AotCacheRecorder.VARIABLE, "SAHKAR_JAVA_OPTS");

    /** Options that give a worker on loopback the codecs that separate machines negotiate. */
    public static final List<String> REMOTE_CODECS =
            RingOptions.REMOTE_CODECS.stream().map(codec -> "--codec=" + codec).toList();

    /** Like {@link #REMOTE_CODECS}, without 8-bit rows: for runs that compare two outputs. */
    public static final List<String> FAST_LINK_CODECS =
            RingOptions.FAST_LINK_CODECS.stream().map(codec -> "--codec=" + codec).toList();

    private static final int STOP_SECONDS = 5;
    private static final int SHOWN_LOG_LINES = 10;
    private static final String DECLARED_SPEED = "1000000000";

    private final String id;
    private final ProcessBuilder command;
    private final Path log;
    private @Nullable Process process;

    private NodeProcess(String id, ProcessBuilder command, Path log) {
        this.id = id;
        this.command = command;
        this.log = log;
    }

    /**
     * Prepares a worker process without starting it.
     *
     * @param launcher bin/sahkar of the distribution
     * @param id the worker's id
     * @param config the configuration shared by all workers
     * @param coordinator the coordinator's address
     * @param memoryBytes the memory to lend
     * @param folder the parent folder for its data and output
     * @param network provides its network namespace; null to share this machine's
     * @param options additional command-line options
     */
    public static NodeProcess worker(
            Path launcher,
            String id,
            DemoPool.WorkerConfig config,
            String coordinator,
            long memoryBytes,
            Path folder,
            @Nullable NamespaceNetwork network,
            List<String> options)
            throws IOException {
        Path data = Files.createDirectories(folder.resolve(id));
        Path emptySettings = data.resolve("settings.properties");
        Files.createFile(emptySettings);
        Path log = data.resolve("output.txt");
        List<String> command = new ArrayList<>();
        command.add(launcher.toString());
        command.addAll(
                List.of(
                        "worker",
                        "--exit-with-parent",
                        "--id",
                        id,
                        "--threads",
                        Integer.toString(config.threads())));
        command.addAll(List.of("--coordinator", coordinator, "--data", data.toString()));
        command.addAll(List.of("--memory", Long.toString(memoryBytes)));
        command.addAll(
                List.of("--speed", DECLARED_SPEED)); // Measuring the speed would take a second.
        command.addAll(List.of("--drain-timeout", Integer.toString(config.drainSeconds())));
        command.addAll(List.of("--config", emptySettings.toString()));
        if (!options.contains(
                "--gpu")) { // Otherwise all workers would compete for the same GPU's memory.
            command.addAll(List.of("--gpu", "off"));
        }
        if (config.llama() != null) {
            command.addAll(List.of("--llama", config.llama().toString()));
        }
        command.addAll(options);
        if (network != null) {
            command.addAll(List.of("--listen", network.address(id) + ":0"));
            command.add("--expose-without-encryption");
        }
        ProcessBuilder builder =
                new ProcessBuilder(network == null ? command : network.inNamespace(id, command))
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        clearUserSettings(builder);
        return new NodeProcess(id, builder, log);
    }

    /**
     * Prepares a coordinator process without starting it.
     *
     * @param launcher bin/sahkar of the distribution
     * @param id the coordinator's id
     * @param listen the gateway address, host:port
     * @param raftListen the Raft address, host:port
     * @param join a gateway of the pool to join; empty to create or resume a pool
     * @param folder the parent folder for its data and output
     * @param network provides its network namespace; null to share this machine's
     */
    public static NodeProcess coordinator(
            Path launcher,
            String id,
            String listen,
            String raftListen,
            String join,
            Path folder,
            @Nullable NamespaceNetwork network)
            throws IOException {
        List<String> arguments =
                new ArrayList<>(join.isEmpty() ? List.of() : List.of("join", join));
        arguments.addAll(List.of("--listen", listen, "--raft-listen", raftListen));
        return coordinator(launcher, id, arguments, folder, network);
    }

    /** The same with any subcommand and options. */
    public static NodeProcess coordinator(
            Path launcher,
            String id,
            List<String> arguments,
            Path folder,
            @Nullable NamespaceNetwork network)
            throws IOException {
        Path data = Files.createDirectories(folder.resolve(id));
        Path emptySettings = data.resolve("settings.properties");
        if (!Files.exists(emptySettings)) {
            Files.createFile(emptySettings);
        }
        Path log = data.resolve("output.txt");
        List<String> command = new ArrayList<>(List.of(launcher.toString(), "coordinator"));
        command.addAll(arguments);
        command.addAll(List.of("--exit-with-parent", "--id", id, "--data", data.toString()));
        command.addAll(List.of("--config", emptySettings.toString()));
        if (network != null) {
            command.add("--expose-without-encryption");
            // The benchmark reads the status from another namespace.
            command.addAll(List.of("--public-visibility", "names"));
        }
        ProcessBuilder builder =
                new ProcessBuilder(network == null ? command : network.inNamespace(id, command))
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
        clearUserSettings(builder);
        return new NodeProcess(id, builder, log);
    }

    /** Removes the user's {@code SAHKAR_} variables, except those that the launcher reads. */
    private static void clearUserSettings(ProcessBuilder builder) {
        builder.environment()
                .keySet()
                .removeIf(name -> name.startsWith("SAHKAR_") && !LAUNCHER_VARIABLES.contains(name));
    }

    /** Starts the process, or restarts it after a kill. */
    public void start() throws IOException {
        process = command.start();
    }

    /** Kills the process with SIGKILL. */
    public void kill() {
        if (process != null) {
            process.destroyForcibly();
        }
    }

    /**
     * Sends a signal by name, such as STOP or CONT.
     *
     * @throws IOException if there is no {@code kill} command
     */
    void signal(String name) throws IOException {
        new ProcessBuilder("kill", "-" + name, Long.toString(pid())).start();
    }

    public String id() {
        return id;
    }

    public long pid() {
        return process == null ? 0 : process.pid();
    }

    public boolean isAlive() {
        return process != null && process.isAlive();
    }

    /** The last lines of its output, for reporting an unexpected exit. */
    public String outputTail() {
        return outputTail(log);
    }

    static String outputTail(Path log) {
        try {
            List<String> lines = Files.readAllLines(log, StandardCharsets.UTF_8);
            return String.join(
                    "\n", lines.subList(Math.max(0, lines.size() - SHOWN_LOG_LINES), lines.size()));
        } catch (IOException e) {
            return "(its output cannot be read: " + e.getMessage() + ")";
        }
    }

    /** Sends SIGTERM without waiting. */
    public void requestStop() {
        if (process != null) {
            process.destroy();
        }
    }

    /** Longer in an AOT training run, because the JVM writes its cache on exit. */
    private static int stopTimeoutSeconds() {
        return AotCacheRecorder.isTrainingRun() ? AotCacheRecorder.WRITE_SECONDS : STOP_SECONDS;
    }

    @Override
    public void close() {
        Process running = process;
        if (running == null) {
            return;
        }
        running.destroy();
        try {
            if (!running.waitFor(stopTimeoutSeconds(), TimeUnit.SECONDS)) {
                running.destroyForcibly().waitFor(STOP_SECONDS, TimeUnit.SECONDS);
            }
        } catch (InterruptedException e) {
            running.destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }
}
