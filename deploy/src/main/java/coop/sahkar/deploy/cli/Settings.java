package coop.sahkar.deploy.cli;

import coop.sahkar.proto.TextFile;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.IDefaultValueProvider;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Options that are not on the command line: from the environment ({@code SAHKAR_WORKER_MEMORY},
 * {@code SAHKAR_MEMORY}), else from the settings file ({@code worker.memory}, {@code memory}), else
 * built in. The name with the command goes before the one without.
 */
final class Settings implements IDefaultValueProvider {
    private static final String PREFIX = "SAHKAR_";
    private static final Set<String> NOT_SETTINGS = Set.of("help", "version", "config");

    /** A value in quotes, with a comment behind it perhaps. */
    private static final Pattern QUOTED = Pattern.compile("([\"'])([^\"']*)\\1(?:\\s+#.*)?");

    /** A value without quotes, and a comment behind it. */
    private static final Pattern REMARKED = Pattern.compile("([^\"'#]*?)\\s+#.*");

    /** What was set, and where, in words. */
    private record Setting(String key, String value, String place) {}

    private final Map<String, Setting> environment = new TreeMap<>();

    /** By the names that the environment has for them. */
    private final Map<String, Setting> file = new TreeMap<>();

    private final List<String> doubts;

    private Settings(Map<String, String> environment, Path path, SettingsFile lines) {
        doubts = lines.doubts.stream().map(doubt -> "In %s %s".formatted(path, doubt)).toList();
        environment.forEach((key, value) -> {
            if (key.startsWith(PREFIX)) {
                String place = key + " in the environment";
                this.environment.put(key, new Setting(key, unquoted(value), place));
            }
        });
        for (String key : lines.stringPropertyNames()) {
            if (!isRemark(key)) {
                String value = plain(lines.getProperty(key));
                file.put(variable(key), new Setting(key, value, "%s in %s".formatted(key, path)));
            }
        }
    }

    /**
     * Reads the settings file: the one after {@code --config}, else the one {@code SAHKAR_CONFIG}
     * names, else {@code ~/.config/sahkar/config.properties} if it is there.
     *
     * @throws CommandFailure if a named file cannot be read
     */
    static Settings read(String[] args, Map<String, String> environment) {
        Optional<Path> named = named(args, environment);
        Path path = named.orElse(XdgFolders.config(environment).resolve("config.properties"));
        SettingsFile properties = new SettingsFile();
        if (named.isPresent() || Files.exists(path)) {
            try {
                properties.load(new StringReader(TextFile.read(path)));
            } catch (IOException | IllegalArgumentException e) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "The settings file %s cannot be read (%s); lines are 'option=value'."
                                .formatted(path, FileErrors.reason(e)),
                        e);
            }
        }
        return new Settings(environment, path, properties);
    }

    /** In other programs' files a semicolon begins a comment. */
    private static boolean isRemark(Object key) {
        return key.toString().startsWith(";");
    }

    /** Of two lines that set the same the last one counts, whichever was meant. */
    private static final class SettingsFile extends Properties {
        private static final long serialVersionUID = 1;

        private final ArrayList<String> doubts = new ArrayList<>();

        @Override
        public synchronized @Nullable Object put(Object key, Object value) {
            String variable = variable(key.toString());
            for (String before : isRemark(key) ? Set.<String>of() : stringPropertyNames()) {
                if (variable(before).equals(variable)) {
                    String other = plain(String.valueOf(remove(before)));
                    String now = plain(value.toString());
                    if (!now.equals(other)) {
                        doubts.add(
                                "%s is set twice, to %s and to %s; the latter counts."
                                        .formatted(key, other, now));
                    }
                }
            }
            return super.put(key, value);
        }
    }

    /** What in the file may not be meant so, in sentences. */
    List<String> doubts() {
        return doubts;
    }

    /**
     * Checks that the file sets nothing that no command knows.
     *
     * @param root gives all commands
     * @throws CommandFailure which names what is unknown
     */
    void refuseUnknown(Supplier<CommandLine> root) {
        if (file.isEmpty()) {
            return;
        }
        Set<String> commands = root.get().getSubcommands().keySet();
        Map<String, String> known = new TreeMap<>();
        for (CommandLine command : root.get().getSubcommands().values()) {
            for (OptionSpec option : command.getCommandSpec().options()) {
                for (String name : names(option)) {
                    String specific = command.getCommandName() + "." + name;
                    known.put(variable(name), name);
                    known.put(variable(specific), specific);
                }
            }
        }
        file.forEach((variable, set) -> {
            if (!known.containsKey(variable)) {
                boolean section = commands.contains(set.key().replaceAll("[\\[\\]]", ""));
                String guess =
                        UsageErrors.nearest(section ? "" : set.key(), known.values().stream())
                                .map("did you mean '%s'?"::formatted)
                                .orElse(
                                        "write an option's long name, alone or after a command: 'memory=8G' or 'worker.memory=8G'.");
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "The setting %s is no option; %s".formatted(set.place(), guess));
            }
        });
    }

    @Override
    public @Nullable String defaultValue(ArgSpec argument) {
        return find(argument).map(set -> XdgFolders.atHome(set.value())).orElse(null);
    }

    /** Where an option was set, in words; empty if neither environment nor file does. */
    Optional<String> place(ArgSpec argument) {
        return find(argument).map(Setting::place);
    }

    /** An empty one stands for what is built in. */
    private Optional<Setting> find(ArgSpec argument) {
        if (!(argument instanceof OptionSpec option)
                || !Collections.disjoint(names(option), NOT_SETTINGS)) {
            return Optional.empty();
        }
        List<String> keys =
                Stream.of(command(option.command()), "")
                        .flatMap(of -> names(option).stream().map(name -> variable(of + name)))
                        .toList();
        return Stream.of(environment, file)
                .flatMap(set -> keys.stream().map(set::get))
                .filter(Objects::nonNull)
                .findFirst()
                .filter(set -> !set.value().isBlank());
    }

    /** What stands before the settings of a command, and before those of its own commands. */
    private static String command(@Nullable CommandSpec command) {
        CommandSpec above = command == null ? null : command.parent();
        if (command == null || above == null) {
            return "";
        }
        return above.parent() == null ? command.name() + "." : command(above);
    }

    /** Its long names, the longest first. */
    private static List<String> names(OptionSpec option) {
        return Arrays.stream(option.names())
                .filter(name -> name.startsWith("--"))
                .map(name -> name.substring(2))
                .sorted(Comparator.comparingInt(String::length).reversed())
                .toList();
    }

    /** What the environment calls a setting, however a file writes it. */
    private static String variable(String key) {
        String name = key.replaceFirst("^-+", "").replaceAll("[-.]", "_").toUpperCase(Locale.ROOT);
        return name.startsWith(PREFIX) ? name : PREFIX + name;
    }

    /** A value as it is meant: people put quotes around one, and comments behind it. */
    private static String plain(String written) {
        String value = written.strip();
        Matcher quoted = QUOTED.matcher(value);
        Matcher remarked = REMARKED.matcher(value);
        return quoted.matches() ? quoted.group(2) : remarked.matches() ? remarked.group(1) : value;
    }

    /** Files of variables, such as Docker's, hand on the quotes around a value. */
    private static String unquoted(String written) {
        String value = written.strip();
        return value.matches("\"[^\"]*\"|'[^']*'") ? value.substring(1, value.length() - 1) : value;
    }

    private static Optional<Path> named(String[] args, Map<String, String> environment) {
        for (int i = 0; i < args.length; i++) {
            if (args[i].startsWith("--config=")) {
                return Optional.of(XdgFolders.path(args[i].substring("--config=".length())));
            }
            if (args[i].equals("--config") && i + 1 < args.length) {
                return Optional.of(XdgFolders.path(args[i + 1]));
            }
        }
        return Optional.ofNullable(environment.get("SAHKAR_CONFIG")).map(XdgFolders::path);
    }

    @Override
    public String toString() {
        return "settings " + file.keySet();
    }
}
