package coop.sahkar.deploy.server.network;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Runs the network configuration commands {@code ip} and {@code iptables}. */
public final class NetworkCommand {
    private static final int TIMEOUT_SECONDS = 10;

    private NetworkCommand() {}

    /**
     * Runs a command that must succeed.
     *
     * @throws IOException if it cannot be run, fails, or takes longer than ten seconds
     */
    public static void run(String... command) throws IOException {
        run(List.of(command));
    }

    static void run(List<String> command) throws IOException {
        Process process =
                new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                        .start();
        try {
            if (!process.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS) || process.exitValue() != 0) {
                throw new IOException(String.join(" ", command) + " failed");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}
