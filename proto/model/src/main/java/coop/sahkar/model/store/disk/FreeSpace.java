package coop.sahkar.model.store.disk;

import java.io.File;
import java.nio.file.Path;

/** The part of a disk that a worker leaves to the machine's owner. */
public final class FreeSpace {
    private static final long RESERVE_BYTES = 1L << 30;

    /** A small disk keeps one part in this many free. */
    private static final int SMALL_DISK_DIVISOR = 50;

    private FreeSpace() {}

    /** Returns the free bytes beyond the reserve; negative if the owner is short of that many. */
    public static long spareBytes(Path folder) {
        File file = folder.toAbsolutePath().toFile();
        while (!file.exists() && file.getParentFile() != null) {
            file = file.getParentFile();
        }
        return file.getUsableSpace()
                - Math.min(RESERVE_BYTES, file.getTotalSpace() / SMALL_DISK_DIVISOR);
    }
}
