package coop.sahkar.base.datafolder;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The owner of a data directory, stored in its {@code identity} file; only a recovery changes it.
 *
 * @param id the coordinator's id
 * @param groupId the Raft group id
 * @param joined true if it joined an existing pool, false if it founded one
 */
public record Identity(String id, UUID groupId, boolean joined) {
    /** The Raft group of pools that have not generated their own id. */
    public static final UUID DEFAULT_GROUP =
            UUID.nameUUIDFromBytes("sahkar pool".getBytes(StandardCharsets.US_ASCII));

    private static final String HEADER = "sahkar coordinator 1";
    private static final String GROUP_PREFIX = "group ";
    private static final String JOINED = "joined";
    private static final int MAX_BYTES = 4096;

    /** Creates the identity of a coordinator that founds a pool. */
    public static Identity founder(String id) {
        return new Identity(id, UUID.randomUUID(), false);
    }

    /**
     * Reads the identity from a data directory; empty if there is none.
     *
     * @throws CoordinatorException if the file is not a valid coordinator identity
     */
    public static Optional<Identity> read(Path directory) {
        Path file = file(directory);
        try {
            if (!Files.exists(file)) {
                return Optional.empty();
            }
            List<String> lines =
                    Files.size(file) > MAX_BYTES
                            ? List.of()
                            : Files.readString(file, StandardCharsets.UTF_8).lines().toList();
            if (lines.size() < 2 || !lines.get(0).equals(HEADER)) {
                throw invalidDirectory(directory, null);
            }
            return Optional.of(
                    new Identity(lines.get(1), parseGroupId(lines), lines.contains(JOINED)));
        } catch (IOException | IllegalArgumentException e) {
            throw invalidDirectory(directory, e);
        }
    }

    /** Files from older releases have no group line; those pools share a fixed group id. */
    private static UUID parseGroupId(List<String> lines) {
        return lines.stream()
                .filter(line -> line.startsWith(GROUP_PREFIX))
                .map(line -> UUID.fromString(line.substring(GROUP_PREFIX.length())))
                .findFirst()
                .orElse(DEFAULT_GROUP);
    }

    private static CoordinatorException invalidDirectory(
            Path directory, @Nullable Exception cause) {
        if (Files.isDirectory(directory.resolve("log")) && Files.isReadable(file(directory))) {
            DamagedDataException damage =
                    new DamagedDataException(file(directory), "it is not a coordinator's identity");
            return new CoordinatorException(String.valueOf(damage.getMessage()), damage);
        }
        return new CoordinatorException(
                "%s is not a coordinator's data directory of this release: specify another directory"
                        .formatted(directory),
                cause);
    }

    public void write(Path directory) throws IOException {
        String text = HEADER + "\n" + id + "\n" + GROUP_PREFIX + groupId + "\n";
        String content = joined ? text + JOINED + "\n" : text;
        AtomicFiles.write(file(directory), content.getBytes(StandardCharsets.UTF_8));
    }

    private static Path file(Path directory) {
        return directory.resolve("identity");
    }
}
