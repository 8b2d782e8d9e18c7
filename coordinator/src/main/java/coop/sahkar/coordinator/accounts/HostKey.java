package coop.sahkar.coordinator.accounts;

import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.random.RandomGenerator;

/**
 * A key that a coordinator draws at each start and leaves in its data folder, readable by its owner
 * only: whoever can read it runs the coordinator, and may do there what an operator may. So nobody
 * has to be trusted for the address he calls from, and a reverse proxy opens no door.
 */
public final class HostKey {
    /** The file's name in the coordinator's folder. */
    public static final String FILE = "operator-key";

    private static final int MAX_BYTES = 256;

    private HostKey() {}

    /** Draws a key, leaves it in the folder in the place of the last one, and returns its hash. */
    public static String draw(Path folder, RandomGenerator random) throws IOException {
        String key = ApiKeyFormat.draw(random);
        PrivateFiles.write(folder.resolve(FILE), (key + "\n").getBytes(StandardCharsets.UTF_8));
        return ApiKeyFormat.hash(key);
    }

    /** The key in a coordinator's folder; empty if there is none that one can read. */
    public static Optional<String> read(Path folder) {
        Path file = folder.resolve(FILE);
        try {
            if (!Files.isReadable(file) || Files.size(file) > MAX_BYTES) {
                return Optional.empty();
            }
            return Optional.of(Files.readString(file, StandardCharsets.US_ASCII).strip())
                    .filter(ApiKeyFormat::meantAsOurs);
        } catch (IOException unreadable) {
            return Optional.empty();
        }
    }
}
