package coop.sahkar.base.process;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A worker's connection to its watchdog, the parent process that restarts it after a crash.
 *
 * <p>It is a loopback socket, so that the standard streams stay with the terminal. The worker sends
 * a secret and then {@link Event}s; the watchdog sends the signals that it receives. The kernel
 * closes the socket however the watchdog ends, and the worker then halts. Without a watchdog, the
 * methods do nothing.
 */
public final class WatchdogLink {
    /** The watchdog's port and secret, or {@code off}. If it is unset, the launcher starts one. */
    public static final String VARIABLE = "SAHKAR_WATCHDOG";

    /** Set at a restart, to the failed GPU backends separated by commas. */
    public static final String RESTART_VARIABLE = "SAHKAR_WATCHDOG_RESTART";

    public static final String HOST = "127.0.0.1";

    /** What a worker reports. Exit codes are ambiguous: on Windows, a crash exits with 1 or 3. */
    public enum Event {
        /** It has joined its pool, and locked the data folder that the argument names. */
        STARTED,
        /** The argument is the GPU backend to blame for a native crash; empty for none. */
        GPU_BACKEND,
        /** That backend has failed, and the process must be killed. */
        GPU_FAILED,
        /** The JVM is out of memory, and the process must be killed. */
        OUT_OF_MEMORY,
        /** It was told to stop, and is draining. */
        STOPPING,
        /** Its command has ended in order, with success or an error message. */
        EXITING
    }

    /** The signals that a watchdog forwards. */
    public enum Signal {
        HUP(129),
        INT(130),
        TERM(143);

        private final int exitCode;

        Signal(int exitCode) {
            this.exitCode = exitCode;
        }
    }

    private static volatile @Nullable DataOutputStream watchdog;
    private static volatile Consumer<Signal> signalHandler =
            signal -> Runtime.getRuntime().exit(signal.exitCode);

    private WatchdogLink() {}

    /** Connects to this process's watchdog, if it has one. */
    public static void connect() {
        String value = System.getenv().getOrDefault(VARIABLE, "");
        if (!value.matches("\\d+ \\S+")) {
            return;
        }
        String[] portAndSecret = value.split(" ", 2);
        try {
            Socket socket = new Socket(Proxy.NO_PROXY);
            socket.setTcpNoDelay(true);
            socket.connect(
                    new InetSocketAddress(
                            InetAddress.ofLiteral(HOST), Integer.parseInt(portAndSecret[0])));
            DataOutputStream out = new DataOutputStream(socket.getOutputStream());
            out.writeUTF(portAndSecret[1]);
            watchdog = out;
            DataInputStream in = new DataInputStream(socket.getInputStream());
            var _ = in.readBoolean(); // the watchdog has accepted the connection
            Thread.ofPlatform()
                    .daemon()
                    .name("sahkar-watchdog-link")
                    .start(() -> receiveSignals(in));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The worker cannot reach its watchdog process on %s (%s). Allow loopback connections, or set %s=off to run without restarts."
                            .formatted(HOST, e.getMessage(), VARIABLE),
                    e);
        }
        Thread.setDefaultUncaughtExceptionHandler(WatchdogLink::onUncaught);
    }

    private static void onUncaught(Thread thread, Throwable failure) {
        if (failure instanceof OutOfMemoryError) {
            requestRestart(Event.OUT_OF_MEMORY);
        }
        System.err.print("Exception in thread \"" + thread.getName() + "\" ");
        failure.printStackTrace(System.err);
    }

    private static void receiveSignals(DataInputStream in) {
        try {
            while (true) {
                Signal signal = Signal.valueOf(in.readUTF());
                Thread.ofPlatform().daemon().start(() -> signalHandler.accept(signal));
            }
        } catch (IOException _) {
            Runtime.getRuntime().halt(ExitCode.FAILED);
        }
    }

    /** Handles each forwarded signal in a thread of its own, instead of exiting. */
    public static void onSignal(Consumer<Signal> handler) {
        signalHandler = handler;
    }

    /** True if an earlier process with this command line has reported {@link Event#STARTED}. */
    public static boolean isRestart() {
        return System.getenv(RESTART_VARIABLE) != null;
    }

    /** True if this GPU backend has failed in an earlier process of the same watchdog. */
    public static boolean hasFailed(String backend) {
        return List.of(System.getenv().getOrDefault(RESTART_VARIABLE, "").split(",", -1))
                .contains(backend);
    }

    public static synchronized void report(Event event, String argument) {
        DataOutputStream out = watchdog;
        try {
            if (out != null) {
                out.writeUTF(event.name());
                out.writeUTF(argument);
            }
        } catch (IOException _) {
            // The receiving thread halts the process.
        }
    }

    /**
     * Waits for the watchdog to kill this process; returns only if there is none. An exit would run
     * a failed driver's destructors, which can hang, and an abort may dump the weights to disk.
     */
    public static void requestRestart(Event cause) {
        if (watchdog != null) {
            report(cause, "");
            new CompletableFuture<Void>().join();
        }
    }
}
