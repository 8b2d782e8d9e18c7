package coop.sahkar.donor;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the system's programs that report on the machine. */
public final class Programs {
    private static final Logger LOG = LoggerFactory.getLogger(Programs.class);

    private Programs() {}

    /** Returns a program's short output; empty if it is missing, fails or takes too long. */
    public static Optional<String> output(List<String> command, Duration timeout) {
        try {
            Process process =
                    new ProcessBuilder(command)
                            .redirectError(ProcessBuilder.Redirect.DISCARD)
                            .start();
            try {
                if (process.waitFor(timeout) && process.exitValue() == 0) {
                    return Optional.of(
                            new String(
                                    process.getInputStream().readAllBytes(),
                                    StandardCharsets.UTF_8));
                }
            } finally {
                process.destroyForcibly();
            }
        } catch (IOException e) {
            LOG.debug("cannot run {}: {}", command.getFirst(), e.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return Optional.empty();
    }
}
