package coop.sahkar.worker.agent.control;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The last known coordinator addresses, persisted in the data directory so that a worker finds the
 * pool again after the coordinators it was configured with are gone.
 */
public final class KnownCoordinators {
    private static final Logger LOG = LoggerFactory.getLogger(KnownCoordinators.class);
    private static final String FILE_NAME = "coordinators";

    private final Path file;
    private List<String> addresses;

    private KnownCoordinators(Path file, List<String> addresses) {
        this.file = file;
        this.addresses = addresses;
    }

    /**
     * Loads the addresses from a worker's data directory; empty if the file is missing or
     * unreadable.
     */
    public static KnownCoordinators load(Path dataDir) {
        Path file = dataDir.resolve(FILE_NAME);
        try {
            List<String> lines =
                    Files.exists(file)
                            ? Files.readString(file).lines().filter(l -> !l.isBlank()).toList()
                            : List.of();
            return new KnownCoordinators(file, lines);
        } catch (IOException e) {
            LOG.warn("{} cannot be read: {}", file, e.toString());
            return new KnownCoordinators(file, List.of());
        }
    }

    /** Returns all saved addresses as host:port. */
    public synchronized List<String> all() {
        return addresses;
    }

    /**
     * Returns the configured addresses, plus the saved ones if the two lists overlap (same pool).
     *
     * @param configured addresses as host:port
     */
    public synchronized List<String> mergeWith(List<String> configured) {
        Set<String> all = new LinkedHashSet<>(configured);
        if (addresses.stream().anyMatch(all::contains)) {
            all.addAll(addresses);
        }
        return List.copyOf(all);
    }

    /** Replaces the saved addresses. */
    public synchronized void save(List<String> coordinators) {
        if (coordinators.equals(addresses)) {
            return;
        }
        addresses = List.copyOf(coordinators);
        try {
            AtomicFiles.writeString(file, String.join("\n", addresses) + "\n");
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", file, e.toString());
        }
    }
}
