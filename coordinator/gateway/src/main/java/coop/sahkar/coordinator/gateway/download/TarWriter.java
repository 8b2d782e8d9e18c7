package coop.sahkar.coordinator.gateway.download;

import coop.sahkar.base.process.WindowsProcess;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.SortedMap;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/**
 * Writes reproducible tar archives of regular files. Owners and times are fixed, so coordinators
 * with the same distribution serve the same bytes, and a download can resume at any of them.
 */
final class TarWriter {
    /** GNU tar warns about a time of 0. */
    private static final FileTime MODIFIED = FileTime.from(Instant.parse("2025-01-01T00:00:00Z"));

    private TarWriter() {}

    /**
     * Writes an archive, following symbolic links, and leaves the stream open.
     *
     * @param files the files by their names in the archive
     * @return the total size of the files
     */
    static long write(SortedMap<String, Path> files, OutputStream out) throws IOException {
        TarArchiveOutputStream tar = new TarArchiveOutputStream(out, "UTF-8");
        tar.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
        long total = 0;
        for (var file : files.entrySet()) {
            TarArchiveEntry entry = new TarArchiveEntry(file.getKey());
            entry.setSize(Files.size(file.getValue()));
            // Windows has no such bit, and the launcher needs it on a donor's Linux or Mac.
            entry.setMode(
                    WindowsProcess.IS_WINDOWS || Files.isExecutable(file.getValue()) ? 0755 : 0644);
            entry.setModTime(MODIFIED);
            tar.putArchiveEntry(entry);
            total += Files.copy(file.getValue(), tar);
            tar.closeArchiveEntry();
        }
        tar.finish();
        tar.flush();
        return total;
    }
}
