package coop.sahkar.testing;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Runs {@code openssl}, for tests of the system stage. */
public final class OpenSsl {
    private OpenSsl() {}

    /**
     * Writes a self-signed certificate and its EC key.
     *
     * @param names the subjectAltName, such as {@code DNS:pool.test,IP:127.0.0.1}
     */
    public static void selfSigned(Path certificate, Path key, String names)
            throws IOException, InterruptedException {
        run(
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                "/CN=test",
                "-days",
                "3650",
                "-addext",
                "subjectAltName=" + names,
                "-keyout",
                key,
                "-out",
                certificate);
    }

    /** Runs a command, and fails with its output unless it succeeds. */
    public static void run(Object... arguments) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("openssl"));
        for (Object argument : arguments) {
            command.add(argument.toString());
        }
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0) {
            throw new IOException(command + " failed: " + output);
        }
    }
}
