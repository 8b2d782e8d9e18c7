package coop.sahkar.deploy.cli.connect;

import java.nio.file.Files;
import java.nio.file.Path;

/** What all commands know about a pool that {@code sahkar home} has founded. */
public final class HomeFolder {
    /** Its settings, in its coordinator's folder. */
    public static final String FILE = "home";

    public static final int DEFAULT_PORT = 7313;

    private HomeFolder() {}

    public static boolean isHome(Path coordinatorFolder) {
        return Files.exists(coordinatorFolder.resolve(FILE));
    }
}
