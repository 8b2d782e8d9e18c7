package coop.sahkar.base.process;

import java.nio.file.Path;
import java.util.Map;

/** Sahkar's default folders, following the XDG base directory specification. */
public final class XdgFolders {
    private XdgFolders() {}

    /** Settings: {@code ~/.config/sahkar}. */
    public static Path config(Map<String, String> environment) {
        return base(environment, "XDG_CONFIG_HOME", ".config");
    }

    /** Persistent data: {@code ~/.local/share/sahkar}. */
    public static Path data(Map<String, String> environment) {
        return base(environment, "XDG_DATA_HOME", ".local/share");
    }

    /** Disposable state, such as the chat input history: {@code ~/.local/state/sahkar}. */
    public static Path state(Map<String, String> environment) {
        return base(environment, "XDG_STATE_HOME", ".local/state");
    }

    /** Replaces a leading {@code ~} with the user's home directory. */
    public static String expandHome(String input) {
        return input.equals("~") || input.startsWith("~/")
                ? System.getProperty("user.home") + input.substring(1)
                : input;
    }

    private static Path base(Map<String, String> environment, String variable, String fallback) {
        String value = environment.getOrDefault(variable, "");
        Path base =
                value.isBlank()
                        ? Path.of(System.getProperty("user.home"), fallback)
                        : Path.of(value);
        return base.resolve("sahkar");
    }
}
