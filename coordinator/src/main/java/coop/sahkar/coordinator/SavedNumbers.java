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
 * A file of named numbers that are this coordinator's own, such as the starts of placement's waits.
 * Losing it only resets them, so no error stops the coordinator. Confined to one thread.
 */
final class SavedNumbers {

    private static final Logger LOG = LoggerFactory.getLogger(SavedNumbers.class);

    private final Path file;
    private SortedMap<String, Long> saved = new TreeMap<>();

    SavedNumbers(Path file) {
        this.file = file;
    }

    SortedMap<String, Long> read() {
        try (InputStream in = Files.newInputStream(file)) {
            Properties properties = new Properties();
            properties.load(in);
            properties.forEach(
                    (name, value) -> saved.put((String) name, Long.valueOf((String) value)));
        } catch (NoSuchFileException _) {
            LOG.debug("nothing is saved in {}", file);
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("{} cannot be read, so its values are reset: {}", file, e.getMessage());
        }
        return saved;
    }

    /** Writes the numbers if they have changed. */
    void write(SortedMap<String, Long> numbers) {
        if (numbers.equals(saved)) {
            return;
        }
        saved = new TreeMap<>(numbers);
        Properties properties = new Properties();
        numbers.forEach((name, value) -> properties.setProperty(name, value.toString()));
        try {
            AtomicFiles.stream(
                    file,
                    out -> {
                        properties.store(out, null);
                        return file;
                    });
        } catch (IOException e) {
            LOG.warn(
                    "{} cannot be written, so a restart resets its values: {}",
                    file,
                    e.getMessage());
        }
    }
}
