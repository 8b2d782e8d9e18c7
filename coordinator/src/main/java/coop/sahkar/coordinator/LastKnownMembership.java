package coop.sahkar.coordinator;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * A coordinator's last known Raft address and membership, stored in the {@code surroundings} file
 * of its data directory, so that it can rejoin when started with only that directory.
 *
 * @param raftEndpoint its Raft address, {@code host:port}
 * @param alone whether it was the only member
 */
public record LastKnownMembership(String raftEndpoint, boolean alone) {
    private static final String ALONE = "alone";
    private static final int MAX_BYTES = 4096;

    /** Reads the file from a data directory; empty if it is absent or unreadable. */
    public static Optional<LastKnownMembership> read(Path directory) {
        Path file = directory.resolve("surroundings");
        try {
            if (!Files.exists(file) || Files.size(file) > MAX_BYTES) {
                return Optional.empty();
            }
            List<String> lines = Files.readAllLines(file);
            return lines.isEmpty()
                    ? Optional.empty()
                    : Optional.of(new LastKnownMembership(lines.get(0), lines.contains(ALONE)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    void write(Path directory) throws IOException {
        String text = raftEndpoint + "\n" + (alone ? ALONE + "\n" : "");
        AtomicFiles.write(directory.resolve("surroundings"), text.getBytes(StandardCharsets.UTF_8));
    }
}
