package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.files.FileTrees;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A demo's temporary folder. Its name contains the process id, so that the next demo can find and
 * delete the folder of one that was killed.
 */
public final class DemoFolder implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DemoFolder.class);
    private static final String PREFIX = "sahkar-demo-";
    private static final Pattern NAME = Pattern.compile(PREFIX + "(\\d+)-.*");

    private final Path path;

    private DemoFolder(Path path) {
        this.path = path;
    }

    /** Creates a new folder under {@code parent} and deletes those of demos that have exited. */
    public static DemoFolder create(Path parent) throws IOException {
        deleteStale(parent);
        return new DemoFolder(
                Files.createTempDirectory(parent, PREFIX + ProcessHandle.current().pid() + "-"));
    }

    public Path path() {
        return path;
    }

    @Override
    public void close() {
        delete(path);
    }

    private static void deleteStale(Path parent) {
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(parent, PREFIX + "*")) {
            for (Path folder : folders) {
                Matcher name = NAME.matcher(String.valueOf(folder.getFileName()));
                if (name.matches() && ProcessHandle.of(Long.parseLong(name.group(1))).isEmpty()) {
                    delete(folder);
                }
            }
        } catch (IOException e) {
            LOG.debug("cannot look for old demo folders in {}", parent, e);
        }
    }

    static void delete(Path folder) {
        try {
            FileTrees.delete(folder);
        } catch (IOException | UncheckedIOException e) {
            LOG.debug("cannot remove {}", folder, e);
        }
    }
}
