package coop.sahkar.deploy.bench;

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

/** Somebody else's server in a process of its own, on a free port of this machine. */
final class LocalServer implements AutoCloseable {
    private static final String HOST = "127.0.0.1";
    private static final int START_SECONDS = 300;
    private static final int LOOK_MILLIS = 100;
    private static final int END_SECONDS = 5;

    private final Process process;
    private final int port;

    private LocalServer(Process process, int port) {
        this.process = process;
        this.port = port;
    }

    /**
     * Starts it, and does not wait.
     *
     * @param program takes {@code --host} and {@code --port}
     * @param arguments beside these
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

    /** Waits until it is so; false if the process ends before, or nothing comes of it. */
    boolean await(BooleanSupplier ready) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (process.isAlive() && System.nanoTime() - end < 0) {
            if (ready.getAsBoolean()) {
                return true;
            }
            Thread.sleep(LOOK_MILLIS);
        }
        return false;
    }

    /** Whether somebody listens at its port. */
    boolean listens() {
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(InetAddress.getLoopbackAddress(), port), LOOK_MILLIS);
            return true;
        } catch (IOException _) {
            return false;
        }
    }

    /** Host and port. */
    String address() {
        return HOST + ":" + port;
    }

    @Override
    public void close() {
        process.destroy();
        try {
            if (process.waitFor(END_SECONDS, TimeUnit.SECONDS)) {
                return;
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        process.destroyForcibly();
    }
}
