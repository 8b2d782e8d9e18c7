package coop.sahkar.donor;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The file that {@code sahkar drain} creates before it signals a worker. It tells the worker that
 * the signal is not a service manager's, and then holds the worker's latest progress line. If it
 * cannot be used, the drain has the fixed timeout and shows no progress.
 */
public final class DrainProgressFile {
    private static final Logger LOG = LoggerFactory.getLogger(DrainProgressFile.class);

    private final Path path;

    public DrainProgressFile(Path folder, long workerPid) {
        this.path = folder.resolve("drain-progress-" + workerPid);
    }

    public boolean exists() {
        return Files.exists(path);
    }

    public void write(String line) {
        try {
            Files.writeString(path, line);
        } catch (IOException e) {
            LOG.info("{} cannot be written: {}", path, e.toString());
        }
    }

    /** Returns the latest line; empty if there is none. */
    public String read() {
        try {
            return Files.readString(path);
        } catch (IOException _) {
            return "";
        }
    }

    public void delete() {
        var _ = path.toFile().delete();
    }
}
