package coop.sahkar.model.store.disk;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Opens files for writing. Tests substitute an implementation that simulates a full disk. */
@FunctionalInterface
interface FileOpener {
    /** Opens files on the real file system. Windows makes a file sparse only on request. */
    FileOpener DISK =
            path ->
                    FileChannel.open(
                            path,
                            Files.exists(path)
                                    ? StandardOpenOption.CREATE
                                    : StandardOpenOption.CREATE_NEW,
                            StandardOpenOption.SPARSE,
                            StandardOpenOption.READ,
                            StandardOpenOption.WRITE);

    FileChannel open(Path path) throws IOException;
}
