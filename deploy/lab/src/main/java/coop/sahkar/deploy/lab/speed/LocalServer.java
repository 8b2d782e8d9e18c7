package coop.sahkar.deploy.lab.speed;

import coop.sahkar.coordinator.FreePort;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** A third-party server, run as a child process on a free loopback port. */
final class LocalServer implements AutoCloseable {
    private static final String HOST = "127.0.0.1";
    private static final int START_TIMEOUT_SECONDS = 300;
    private static final int POLL_MILLIS = 100;
    private static final int STOP_TIMEOUT_SECONDS = 5;

    private final Process process;
    private final int port;

    private LocalServer(Process process, int port) {
        this.process = process;
        this.port = port;
    }

    /**
     * Starts the process without waiting for it.
     *
     * @param program must accept {@code --host} and {@code --port}
     * @param arguments all other arguments
     */
    static LocalServer start(Path program, List<String> arguments) throws IOException {
        int port = FreePort.pick();
        List<String> command = new ArrayList<>(List.of(program.toString()));
        command.addAll(arguments);
        command.addAll(List.of("--host", HOST, "--port", String.valueOf(port)));
        Process process =
                new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                        .start();
        return new LocalServer(process, port);
    }

    /** Waits for a condition; false if the process exits or the timeout expires first. */
    boolean await(BooleanSupplier ready) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_TIMEOUT_SECONDS);
        while (process.isAlive() && System.nanoTime() - deadline < 0) {
            if (ready.getAsBoolean()) {
                return true;
            }
            Thread.sleep(POLL_MILLIS);
        }
        return false;
    }

    boolean isListening() {
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(InetAddress.getLoopbackAddress(), port), POLL_MILLIS);
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    long pid() {
        return process.pid();
    }

    int port() {
        return port;
    }

    /** The address as {@code host:port}. */
    String address() {
        return HOST + ":" + port;
    }

    @Override
    public void close() {
        process.destroy();
        try {
            if (process.waitFor(STOP_TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                return;
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        process.destroyForcibly();
    }
}
