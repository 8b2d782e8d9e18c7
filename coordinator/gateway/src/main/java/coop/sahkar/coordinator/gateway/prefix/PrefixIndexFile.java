package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PrivateFiles;
import coop.sahkar.proto.v1.PrefixIndexUpdate;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a {@link PrefixCacheIndex} across restarts, in a journal that is compacted when it has
 * doubled, and every hour to drop what has expired. It is never synced, and a damaged end is
 * ignored. Confined to one thread.
 */
final class PrefixIndexFile {
    private static final Logger LOG = LoggerFactory.getLogger(PrefixIndexFile.class);
    private static final long COMPACT_MILLIS = 60 * 60_000;
    private static final long RETRY_MILLIS = 60_000;
    private static final long MIN_COMPACT_BYTES = 1 << 20;

    private final Path file;
    private final PrefixCacheIndex index;
    private final Time time;
    private long savedVersion;
    private long appendableBytes;
    private long compactAtMillis = Long.MIN_VALUE;
    private boolean failed;

    /** Restores the index from the file. */
    PrefixIndexFile(Path file, PrefixCacheIndex index, Time time) {
        this.file = file;
        this.index = index;
        this.time = time;
        try (InputStream in = new BufferedInputStream(Files.newInputStream(file))) {
            PrefixIndexUpdate update;
            while ((update = PrefixIndexUpdate.parseDelimitedFrom(in)) != null) {
                index.apply(update, true, time);
            }
        } catch (NoSuchFileException _) {
            LOG.debug("{} does not exist yet", file);
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("{} is damaged, so some chats may be computed again: {}", file, e.toString());
        }
    }

    void save() {
        long now = time.monotonicMillis();
        boolean due = now >= compactAtMillis;
        if (!due && (failed || savedVersion == index.version())) {
            return;
        }
        boolean compact = due || appendableBytes <= 0;
        PrefixCacheIndex.Changes changes =
                index.changesSince(compact ? 0 : savedVersion, Integer.MAX_VALUE, time);
        try {
            ByteArrayOutputStream bytes = new ByteArrayOutputStream();
            changes.update().writeDelimitedTo(bytes);
            if (compact) {
                PrivateFiles.write(file, bytes.toByteArray());
                appendableBytes = Math.max(MIN_COMPACT_BYTES, bytes.size());
                compactAtMillis = now + COMPACT_MILLIS;
            } else {
                Files.write(file, bytes.toByteArray(), StandardOpenOption.APPEND);
                appendableBytes -= bytes.size();
            }
            savedVersion = changes.version();
            failed = false;
        } catch (IOException e) {
            if (!failed) {
                LOG.warn(
                        "{} cannot be written, so a restart would cost cached chats: {}",
                        file,
                        FileErrors.reason(e));
            }
            failed = true;
            compactAtMillis = now + RETRY_MILLIS;
        }
    }
}
