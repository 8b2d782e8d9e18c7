package coop.sahkar.base.datafolder;

import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.random.RandomGenerator;

/**
 * An operator key that a coordinator generates at each start and stores in its data directory,
 * readable only by its owner. Anyone who can read it runs the coordinator, and so has operator
 * rights there. No caller is trusted for its source address, so a reverse proxy grants no access.
 */
public final class HostKey {
    /** The key file's name in the data directory. */
    public static final String FILE_NAME = "operator-key";

    private static final int MAX_BYTES = 256;

    private HostKey() {}

    /** Generates a key, overwrites the key file with it, and returns its hash. */
    public static String generate(Path directory, RandomGenerator random) throws IOException {
        String key = ApiKeyFormat.generate(random);
        PrivateFiles.write(
                directory.resolve(FILE_NAME), (key + "\n").getBytes(StandardCharsets.UTF_8));
        return ApiKeyFormat.hash(key);
    }

    /** Reads the key from a data directory; empty if there is no readable one. */
    public static Optional<String> read(Path directory) {
        Path file = directory.resolve(FILE_NAME);
        try {
            if (!Files.isReadable(file) || Files.size(file) > MAX_BYTES) {
                return Optional.empty();
            }
            return ApiKeyFormat.find(Files.readString(file));
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }
}
