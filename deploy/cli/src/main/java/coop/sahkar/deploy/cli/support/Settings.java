package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.Spelling;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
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
import picocli.CommandLine.TypeConversionException;

/**
 * Supplies defaults for options that are not on the command line: from the environment ({@code
 * SAHKAR_WORKER_MEMORY}, {@code SAHKAR_MEMORY}), then the settings file ({@code worker.memory},
 * {@code memory}), then the built-in default. A command-specific name takes precedence over the
 * general one.
 */
public final class Settings implements IDefaultValueProvider {
    private static final String PREFIX = "SAHKAR_";
    private static final Set<String> NOT_SETTINGS = Set.of("help", "help-all", "version", "config");

    /** A quoted value with an optional trailing comment. */
    private static final Pattern QUOTED = Pattern.compile("([\"'])([^\"']*)\\1(?:\\s+#.*)?");

    /** An unquoted value with a trailing comment. */
    private static final Pattern WITH_COMMENT = Pattern.compile("([^\"'#]*?)\\s+#.*");

    /** A setting and a human-readable description of where it was set. */
    private record Setting(String key, String value, String source) {}

    private final Map<String, Setting> environment = new TreeMap<>();

    /** The file's settings, keyed by their environment variable names. */
    private final Map<String, Setting> file = new TreeMap<>();

    private final List<String> warnings;

    private Settings(Map<String, String> environment, Path path, SettingsFile properties) {
        warnings =
                properties.warnings.stream()
                        .map(warning -> "In %s %s".formatted(path, warning))
                        .toList();
        environment.forEach((key, value) -> {
            if (key.startsWith(PREFIX)) {
                String source = key + " in the environment";
                this.environment.put(key, new Setting(key, unquote(value), source));
            }
        });
        for (String key : properties.stringPropertyNames()) {
            if (!isComment(key)) {
                String value = parseFileValue(properties.getProperty(key));
                file.put(
                        toVariableName(key),
                        new Setting(key, value, "%s in %s".formatted(key, path)));
            }
        }
    }

    /**
     * Reads the environment and the settings file: the one given by {@code --config}, otherwise by
     * {@code SAHKAR_CONFIG}, otherwise {@code ~/.config/sahkar/config.properties} if it exists.
     *
     * @throws CommandFailure if the file cannot be read
     */
    public static Settings read(String[] args, Map<String, String> environment) {
        Optional<Path> explicitPath = explicitPath(args, environment);
        Path path =
                explicitPath.orElse(XdgFolders.config(environment).resolve("config.properties"));
        SettingsFile properties = new SettingsFile();
        if (explicitPath.isPresent() || Files.exists(path)) {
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

    /** Treats a leading semicolon as a comment, as INI files do. */
    private static boolean isComment(Object key) {
        return key.toString().startsWith(";");
    }

    /**
     * Properties that record a warning when two lines set the same option differently; the last
     * line wins.
     */
    private static final class SettingsFile extends Properties {
        private static final long serialVersionUID = 1;

        private final ArrayList<String> warnings = new ArrayList<>();

        @Override
        public synchronized @Nullable Object put(Object key, Object value) {
            String variable = toVariableName(key.toString());
            for (String existingKey : isComment(key) ? Set.<String>of() : stringPropertyNames()) {
                if (toVariableName(existingKey).equals(variable)) {
                    String oldValue = parseFileValue(String.valueOf(remove(existingKey)));
                    String newValue = parseFileValue(value.toString());
                    if (!newValue.equals(oldValue)) {
                        warnings.add(
                                "%s is set twice, to %s and to %s; the last value is used."
                                        .formatted(key, oldValue, newValue));
                    }
                }
            }
            return super.put(key, value);
        }
    }

    /** Warnings about probable mistakes in the file. */
    public List<String> warnings() {
        return warnings;
    }

    /**
     * Checks that every setting in the file is an option of some command.
     *
     * @param root supplies the full command tree
     * @throws CommandFailure naming the unknown setting
     */
    public void rejectUnknown(Supplier<CommandLine> root) {
        if (file.isEmpty()) {
            return;
        }
        Set<String> commands = root.get().getSubcommands().keySet();
        Map<String, String> known = new TreeMap<>();
        for (CommandLine command : root.get().getSubcommands().values()) {
            for (OptionSpec option : command.getCommandSpec().options()) {
                for (String name : longNames(option)) {
                    String specific = command.getCommandName() + "." + name;
                    known.put(toVariableName(name), name);
                    known.put(toVariableName(specific), specific);
                }
            }
        }
        file.forEach((variable, setting) -> {
            if (!known.containsKey(variable)) {
                boolean section = commands.contains(setting.key().replaceAll("[\\[\\]]", ""));
                String hint =
                        Spelling.nearest(section ? "" : setting.key(), known.values().stream())
                                .map("did you mean '%s'?"::formatted)
                                .orElse(
                                        "write an option's long name, alone or after a command: 'memory=8G' or 'worker.memory=8G'.");
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "The setting %s is not a known option; %s"
                                .formatted(setting.source(), hint));
            }
        });
    }

    @Override
    public @Nullable String defaultValue(ArgSpec argument) {
        return find(argument).map(setting -> XdgFolders.expandHome(setting.value())).orElse(null);
    }

    /** Describes where an option was set; empty if neither the environment nor the file sets it. */
    Optional<String> sourceOf(ArgSpec argument) {
        return find(argument).map(Setting::source);
    }

    /** True if the settings file sets an option, and the environment does not. */
    boolean isInFile(ArgSpec argument) {
        return find(argument).filter(file::containsValue).isPresent();
    }

    /** A blank value selects the built-in default. */
    private Optional<Setting> find(ArgSpec argument) {
        if (!(argument instanceof OptionSpec option)
                || !Collections.disjoint(longNames(option), NOT_SETTINGS)) {
            return Optional.empty();
        }
        List<String> keys =
                Stream.of(keyPrefix(option.command()), "")
                        .flatMap(prefix ->
                                longNames(option).stream()
                                        .map(name -> toVariableName(prefix + name)))
                        .toList();
        return find(keys);
    }

    /** Returns another command's setting, such as {@code llama.backend}. */
    public Optional<String> value(String key) {
        return find(List.of(toVariableName(key))).map(Setting::value);
    }

    private Optional<Setting> find(List<String> keys) {
        return Stream.of(environment, file)
                .flatMap(setting -> keys.stream().map(setting::get))
                .filter(Objects::nonNull)
                .findFirst()
                .filter(setting -> !setting.value().isBlank());
    }

    /**
     * The settings key prefix of a command; nested commands use that of their top-level command.
     */
    private static String keyPrefix(@Nullable CommandSpec command) {
        CommandSpec parent = command == null ? null : command.parent();
        if (command == null || parent == null) {
            return "";
        }
        return parent.parent() == null ? command.name() + "." : keyPrefix(parent);
    }

    /** The option's long names without dashes, longest first. */
    private static List<String> longNames(OptionSpec option) {
        return Arrays.stream(option.names())
                .filter(name -> name.startsWith("--"))
                .map(name -> name.substring(2))
                .sorted(Comparator.comparingInt(String::length).reversed())
                .toList();
    }

    /** Normalizes any spelling of a settings key to its environment variable name. */
    private static String toVariableName(String key) {
        String name = key.replaceFirst("^-+", "").replaceAll("[-.]", "_").toUpperCase(Locale.ROOT);
        return name.startsWith(PREFIX) ? name : PREFIX + name;
    }

    /** Strips surrounding quotes and a trailing comment. */
    private static String parseFileValue(String raw) {
        String value = raw.strip();
        Matcher quoted = QUOTED.matcher(value);
        Matcher commented = WITH_COMMENT.matcher(value);
        return quoted.matches()
                ? quoted.group(2)
                : commented.matches() ? commented.group(1) : value;
    }

    /** Strips surrounding quotes, which env files such as Docker's pass through literally. */
    private static String unquote(String raw) {
        String value = raw.strip();
        return value.matches("\"[^\"]*\"|'[^']*'") ? value.substring(1, value.length() - 1) : value;
    }

    private static Optional<Path> explicitPath(String[] args, Map<String, String> environment) {
        for (int i = 0; i < args.length; i++) {
            if (args[i].startsWith("--config=")) {
                return Optional.of(parsePath(args[i].substring("--config=".length())));
            }
            if (args[i].equals("--config") && i + 1 < args.length) {
                return Optional.of(parsePath(args[i + 1]));
            }
        }
        return Optional.ofNullable(environment.get("SAHKAR_CONFIG")).map(Settings::parsePath);
    }

    @Override
    public String toString() {
        return "settings " + file.keySet();
    }

    /** Parses a path and expands {@code ~}, for values that did not pass through a shell. */
    public static Path parsePath(String input) {
        if (input.isBlank()) {
            throw new TypeConversionException("the path is empty; is a variable unset?");
        }
        return Path.of(XdgFolders.expandHome(input));
    }
}
