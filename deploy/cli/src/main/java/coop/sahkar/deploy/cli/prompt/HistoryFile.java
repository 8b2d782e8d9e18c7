package coop.sahkar.deploy.cli.prompt;

import coop.sahkar.base.process.XdgFolders;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;

/** The chat input history file, readable only by its owner. */
public final class HistoryFile {
    private HistoryFile() {}

    public static Path prepare(Map<String, String> environment) throws IOException {
        Path file = XdgFolders.state(environment).resolve("chat-history");
        Files.createDirectories(file.getParent());
        if (!Files.exists(file)) {
            Files.createFile(file);
        }
        if (Files.getFileStore(file).supportsFileAttributeView("posix")) {
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        }
        return file;
    }
}
