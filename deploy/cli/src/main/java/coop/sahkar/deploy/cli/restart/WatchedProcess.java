package coop.sahkar.deploy.cli.restart;

import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.WatchdogLink;
import coop.sahkar.base.process.WatchdogLink.Event;
import coop.sahkar.base.process.WatchdogLink.Signal;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** One process of a worker, and the watchdog's end of its {@link WatchdogLink}. */
final class WatchedProcess {
    /** How long another program's connection can keep the worker's waiting. */
    private static final int SECRET_TIMEOUT_MILLIS = 30_000;

    /** The second signal ends a worker immediately. */
    private static final int MAX_PENDING_SIGNALS = 2;

    private static final int SIGNALLED = 128;
    private static final int KILLED = 137;

    /** Also those after SIGHUP, SIGINT and SIGTERM, and the end of a Windows console or session. */
    private static final Set<Integer> FINAL_EXIT_CODES =
            Set.of(ExitCode.OK, ExitCode.USAGE, 129, 130, 143, 0xC000013A, 0x40010004);

    private final String secret = UUID.randomUUID().toString();
    private final Map<Event, String> events = new EnumMap<>(Event.class);
    private final List<Signal> pendingSignals = new ArrayList<>();
    private final ServerSocket listener;
    private final Process process;
    private @Nullable DataOutputStream worker;

    WatchedProcess(ProcessBuilder command) throws IOException {
        listener = new ServerSocket(0, 0, InetAddress.ofLiteral(WatchdogLink.HOST));
        command.environment().put(WatchdogLink.VARIABLE, listener.getLocalPort() + " " + secret);
        try {
            process = command.start();
        } catch (IOException e) {
            listener.close();
            throw e;
        }
    }

    /** Returns the exit code, once all events have been read. */
    int awaitExit() throws IOException, InterruptedException {
        Thread reader = Thread.ofPlatform().daemon().name("sahkar-watchdog").start(this::accept);
        try (listener) {
            process.waitFor();
        }
        reader.join();
        return process.exitValue();
    }

    private void accept() {
        while (!listener.isClosed()) {
            try (Socket socket = listener.accept()) {
                socket.setSoTimeout(SECRET_TIMEOUT_MILLIS);
                DataInputStream in = new DataInputStream(socket.getInputStream());
                if (in.readUTF().equals(secret)) {
                    listener.close();
                    socket.setSoTimeout(0);
                    onConnected(new DataOutputStream(socket.getOutputStream()));
                    receiveEvents(in);
                }
            } catch (IOException _) {
                // The worker has ended, or the connection was another program's.
            }
        }
    }

    private void receiveEvents(DataInputStream in) throws IOException {
        while (true) {
            Event event = Event.valueOf(in.readUTF());
            events.put(event, in.readUTF());
            if (event == Event.GPU_FAILED || event == Event.OUT_OF_MEMORY) {
                kill();
            }
        }
    }

    private synchronized void onConnected(DataOutputStream out) throws IOException {
        out.writeBoolean(true);
        worker = out;
        pendingSignals.forEach(this::forward);
    }

    synchronized void forward(Signal signal) {
        try {
            if (worker != null) {
                worker.writeUTF(signal.name());
            } else if (pendingSignals.size() < MAX_PENDING_SIGNALS) {
                pendingSignals.add(signal);
            }
        } catch (IOException _) {
            // The worker has ended.
        }
    }

    void kill() {
        process.toHandle().destroyForcibly();
    }

    /** The event's last argument. This and the following methods need {@link #awaitExit} first. */
    Optional<String> reported(Event event) {
        return Optional.ofNullable(events.get(event));
    }

    /** True if it was told to stop, or its options are invalid. */
    boolean hasFinalExitCode() {
        return FINAL_EXIT_CODES.contains(process.exitValue());
    }

    /** True if a signal or a Windows exception has ended it. */
    boolean wasSignalled() {
        return process.exitValue() > SIGNALLED || process.exitValue() < 0;
    }

    /** The GPU backend that was in use at a native crash; empty if something else killed it. */
    Optional<String> failedBackend() {
        int code = process.exitValue();
        // On Windows, both a kill and a crash that the JVM reports exit with 1.
        boolean crashed = code == ExitCode.FAILED ? hasCrashReport() : code != KILLED;
        return reported(Event.GPU_BACKEND)
                .filter(name ->
                        !name.isEmpty() && (crashed || events.containsKey(Event.GPU_FAILED)));
    }

    private boolean hasCrashReport() {
        return Stream.of("", System.getProperty("java.io.tmpdir"))
                .map(folder -> Path.of(folder, "hs_err_pid" + process.pid() + ".log"))
                .anyMatch(Files::exists);
    }
}
