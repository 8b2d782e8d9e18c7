package coop.sahkar.deploy.cli;

import java.nio.file.Path;
import java.util.Map;
import picocli.CommandLine.TypeConversionException;

/** Where Sahkar keeps things, by the XDG base directory rules. */
final class XdgFolders {
    private XdgFolders() {}

    /** Settings: {@code ~/.config/sahkar}. */
    static Path config(Map<String, String> environment) {
        return base(environment, "XDG_CONFIG_HOME", ".config");
    }

    /** What must last: {@code ~/.local/share/sahkar}. */
    static Path data(Map<String, String> environment) {
        return base(environment, "XDG_DATA_HOME", ".local/share");
    }

    /** What may be lost, such as the lines typed in a chat: {@code ~/.local/state/sahkar}. */
    static Path state(Map<String, String> environment) {
        return base(environment, "XDG_STATE_HOME", ".local/state");
    }

    /** A path as people write it, who say {@code ~} for their home where no shell reads it. */
    static Path path(String written) {
        if (written.isBlank()) {
            throw new TypeConversionException("no file or folder is named; is a variable empty?");
        }
        return Path.of(atHome(written));
    }

    /** What somebody wrote, with their home for a {@code ~} at its beginning. */
    static String atHome(String written) {
        return written.equals("~") || written.startsWith("~/")
                ? System.getProperty("user.home") + written.substring(1)
                : written;
    }

    private static Path base(Map<String, String> environment, String variable, String fallback) {
        String set = environment.getOrDefault(variable, "");
        Path base =
                set.isBlank() ? Path.of(System.getProperty("user.home"), fallback) : Path.of(set);
        return base.resolve("sahkar");
    }
}
