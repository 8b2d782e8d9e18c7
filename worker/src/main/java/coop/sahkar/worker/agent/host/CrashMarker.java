package coop.sahkar.worker.agent.host;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.proto.files.DurableFiles;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file that names the process and what it is loading. One that is left at the next start shows
 * that the process ended there.
 */
public final class CrashMarker {
    private static final Logger LOG = LoggerFactory.getLogger(CrashMarker.class);

    private final Path file;

    /** Creates the marker that names a GPU backend, for the worker with this data folder. */
    public CrashMarker(Path data) {
        this(data, "card-on-trial");
    }

    CrashMarker(Path data, String name) {
        file = data.resolve(name);
    }

    /**
     * What an earlier process has left.
     *
     * @param crashed whether its JVM has written a report of a native crash
     */
    record Left(String subject, boolean crashed) {}

    Optional<Left> read() {
        try {
            List<String> lines = Files.readAllLines(file);
            long writtenAt = file.toFile().lastModified();
            return lines.stream()
                    .findFirst()
                    .map(subject ->
                            new Left(
                                    subject,
                                    lines.stream()
                                            .skip(1)
                                            .anyMatch(report ->
                                                    new File(report).lastModified() >= writtenAt)));
        } catch (IOException _) {
            return Optional.empty();
        }
    }

    void write(String subject) {
        // The two places where the JVM would write its report.
        String report = "hs_err_pid%d.log".formatted(ProcessHandle.current().pid());
        try {
            // Durable, since a GPU driver can take the whole machine down.
            AtomicFiles.writeString(
                    file,
                    String.join(
                            "\n",
                            subject,
                            new File(report).getAbsolutePath(),
                            new File(System.getProperty("java.io.tmpdir"), report).getPath()));
        } catch (IOException e) {
            LOG.debug("cannot write the crash marker: {}", e.toString());
        }
    }

    /** Call when the load returns, or when a shutdown is requested. */
    public void delete() {
        try {
            if (Files.deleteIfExists(file)) {
                DurableFiles.syncName(file);
            }
        } catch (IOException e) {
            LOG.warn(
                    "cannot remove {}, so the next start takes it for a crash: {}",
                    file,
                    e.toString());
        }
    }
}
