package coop.sahkar.coordinator;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Properties;
import java.util.SortedMap;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The file in which a coordinator keeps the start times of placement's waits. Losing it only renews
 * those waits, so no error stops the coordinator. Confined to one thread.
 */
final class SavedWaits {

    private static final Logger LOG = LoggerFactory.getLogger(SavedWaits.class);

    private final Path file;
    private SortedMap<String, Long> saved = new TreeMap<>();

    SavedWaits(Path file) {
        this.file = file;
    }

    SortedMap<String, Long> read() {
        try (InputStream in = Files.newInputStream(file)) {
            Properties times = new Properties();
            times.load(in);
            times.forEach((name, time) -> saved.put((String) name, Long.valueOf((String) time)));
        } catch (NoSuchFileException _) {
            LOG.debug("no waits are saved in {}", file);
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("{} cannot be read, so its waits begin again: {}", file, e.getMessage());
        }
        return saved;
    }

    /** Writes the times if they have changed. */
    void write(SortedMap<String, Long> starts) {
        if (starts.equals(saved)) {
            return;
        }
        saved = new TreeMap<>(starts);
        Properties times = new Properties();
        starts.forEach((name, time) -> times.setProperty(name, time.toString()));
        try {
            AtomicFiles.stream(
                    file,
                    out -> {
                        times.store(out, null);
                        return file;
                    });
        } catch (IOException e) {
            LOG.warn(
                    "{} cannot be written, so a restart renews its waits: {}",
                    file,
                    e.getMessage());
        }
    }
}
