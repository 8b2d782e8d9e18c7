package coop.sahkar.coordinator.raft;

import coop.sahkar.base.files.AtomicFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.OptionalLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the index of the last applied command, so that a start can tell a torn write from the loss
 * of acknowledged entries. Ratis applies only entries that it has synced, so every value that this
 * file has ever had is a lower bound for the log's end. Updates therefore need no fsync.
 */
final class AppliedIndexFile {
    private static final Logger LOG = LoggerFactory.getLogger(AppliedIndexFile.class);

    /** The index and its complement, which reveals damage. */
    private static final int BYTES = 2 * Long.BYTES;

    private final Path file;
    private long savedIndex = -1;

    AppliedIndexFile(Path file) {
        this.file = file;
    }

    /** Returns empty if the file is damaged, or absent as in the data of older releases. */
    OptionalLong read() throws IOException {
        if (file.toFile().length() != BYTES) {
            return OptionalLong.empty();
        }
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(file));
        long index = bytes.getLong();
        return index == ~bytes.getLong() ? OptionalLong.of(index) : OptionalLong.empty();
    }

    /** Prepares for {@link #advance}, and creates the file if necessary. */
    void open() throws IOException {
        OptionalLong stored = read();
        if (stored.isPresent()) {
            savedIndex = stored.getAsLong();
        } else {
            AtomicFiles.write(file, encode(savedIndex));
        }
    }

    /** Raises the stored index. After a failure, the older one is still a lower bound. */
    void advance(long index) {
        if (index > savedIndex) {
            savedIndex = index;
            try {
                Files.write(file, encode(index), StandardOpenOption.WRITE);
            } catch (IOException e) {
                LOG.debug("{} cannot be written", file, e);
            }
        }
    }

    private static byte[] encode(long index) {
        return ByteBuffer.allocate(BYTES).putLong(index).putLong(~index).array();
    }
}
