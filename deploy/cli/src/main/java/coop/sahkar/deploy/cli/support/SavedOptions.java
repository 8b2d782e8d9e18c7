package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.Spelling;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Remembered.Store;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;

/**
 * The options that a node remembers between its starts: all whose description does not end in
 * {@link #NOT_REMEMBERED}.
 *
 * <p>An option's value comes from the command line, the environment, the settings file or an
 * earlier start, in that order. Values from the first two are saved once the node has started.
 * Those from the settings file are not, so that deleting a line there takes effect.
 */
@Remembered
public final class SavedOptions {
    /** Ends the description of an option that applies to one start only. */
    public static final String NOT_REMEMBERED = " Not remembered.";

    private static final Remembered DEFAULTS =
            Objects.requireNonNull(SavedOptions.class.getAnnotation(Remembered.class));
    private static final String TRUE = "true";

    private final CommandSpec command;
    private final Path folder;
    private final Consumer<String> note;
    private final SortedMap<String, String> saved;

    /** The values from the command line, the environment and the settings file. */
    private final SortedMap<String, String> given = new TreeMap<>();

    private final Set<String> unset = new HashSet<>();

    private SavedOptions(CommandSpec command, Path folder, Consumer<String> note) {
        this.command = command;
        this.folder = folder;
        this.note = note;
        this.saved = OptionsFile.read(folder);
    }

    /**
     * Sets the options that a parsed command lacks to their saved values, and reports them.
     *
     * @param folder the node's data folder, which need not exist
     * @param children the commands that this one starts, whose options it may unset too
     * @throws CommandFailure if {@code --unset} or the saved file is invalid
     */
    public static SavedOptions load(
            CommandSpec command, Path folder, Consumer<String> note, Class<?>... children) {
        SavedOptions options = new SavedOptions(command, folder, note);
        for (String name : UnsetOption.names(command)) {
            if (command.findOption(name) != null
                    || Stream.of(children).noneMatch(child -> hasOption(child, name))) {
                options.unset(name);
            }
        }
        options.mergeGiven();
        options.restore();
        return options;
    }

    private static boolean hasOption(Class<?> command, String name) {
        return new CommandLine(command).getCommandSpec().findOption(name) != null;
    }

    /** Returns the arguments that unset the options which only a child command has. */
    public List<String> unsetArguments(Class<?> child) {
        return UnsetOption.names(command).stream()
                .filter(name -> command.findOption(name) == null && hasOption(child, name))
                .map(name -> "--unset=" + name.substring(2))
                .toList();
    }

    /** True unless the option's description says otherwise, or it only prints help. */
    public static boolean isRemembered(OptionSpec option) {
        return !option.usageHelp()
                && !option.longestName().equals("--help-all")
                && !String.join(" ", option.description()).endsWith(NOT_REMEMBERED);
    }

    /** Returns the annotation of an option or of its class, or else the defaults. */
    public static Remembered rules(OptionSpec option) {
        if (!(option.userObject() instanceof Field field)) {
            return DEFAULTS;
        }
        return Optional.ofNullable(field.getAnnotation(Remembered.class))
                .or(() ->
                        Optional.ofNullable(
                                field.getDeclaringClass().getAnnotation(Remembered.class)))
                .orElse(DEFAULTS);
    }

    private List<OptionSpec> optionsInFile() {
        return command.options().stream()
                .filter(option -> isRemembered(option) && rules(option).in() == Store.OPTIONS)
                .toList();
    }

    private void unset(String name) {
        OptionSpec option = command.findOption(name);
        if (option == null) {
            Stream<String> known = command.options().stream().map(SavedOptions::key);
            throw usage(
                    "'%s' has no option %s%s"
                            .formatted(
                                    command.qualifiedName(),
                                    name,
                                    Spelling.nearest(name.substring(2), known)
                                            .map("; did you mean '%s'?"::formatted)
                                            .orElse(".")));
        }
        Remembered rules = rules(option);
        if (!isRemembered(option)) {
            throw usage("%s is not remembered; just omit it.".formatted(name));
        }
        if (rules.in() == Store.FIRST_START) {
            throw usage("%s applies to the first start, and cannot be unset.".formatted(name));
        }
        if (isTyped(option)) {
            throw usage("%s is also given; omit one of them.".formatted(name));
        }
        saved.remove(key(option));
        Optional<String> setting = settings().flatMap(all -> all.sourceOf(option));
        if (setting.isPresent()) {
            note.accept("%s stays in force until you remove %s.".formatted(name, setting.get()));
            return;
        }
        unset.add(key(option));
        if (!rules.reset().isEmpty()) {
            assign(option, rules.reset());
        }
    }

    private static CommandFailure usage(String message) {
        return new CommandFailure(ExitCode.USAGE, "--unset: " + message);
    }

    private void mergeGiven() {
        Map<String, String> previous = Map.copyOf(saved);
        Map<String, String> toSave = new TreeMap<>();
        for (OptionSpec option : optionsInFile()) {
            String text = givenText(option);
            if (text == null) {
                continue;
            }
            given.put(key(option), text);
            saved.remove(key(option));
            if (!text.isEmpty()) {
                Stream.of(rules(option).replaces()).forEach(n -> saved.remove(n.substring(2)));
            }
            Optional<Settings> file = settings().filter(all -> all.isInFile(option));
            if (isTyped(option) || file.isEmpty()) {
                toSave.put(key(option), text);
            }
            if (isTyped(option) && file.isPresent()) {
                note.accept(
                        "A start without --%s uses %s."
                                .formatted(key(option), file.get().sourceOf(option).orElse("")));
            }
        }
        for (OptionSpec option : optionsInFile()) {
            String other = rules(option).dependsOn().replaceFirst("^--", "");
            if (unset.contains(other)
                    || (given.containsKey(other)
                            && !given.get(other).equals(previous.get(other)))) {
                saved.remove(key(option));
            }
        }
        toSave.values().removeIf(String::isEmpty);
        saved.putAll(toSave);
    }

    /** The value to save; empty for a flag that is turned off, and null if it is not given. */
    private @Nullable String givenText(OptionSpec option) {
        String text =
                isTyped(option)
                        ? String.join(",", option.originalStringValues())
                        : settings().map(all -> all.defaultValue(option)).orElse(null);
        if (text == null) {
            return null;
        }
        Object value = option.getValue();
        if (isFlag(option)) {
            return Boolean.TRUE.equals(value) ? TRUE : "";
        }
        if (option.auxiliaryTypes()[0] == Path.class && !text.equalsIgnoreCase("off")) {
            // Links stay unresolved: certbot points them to each new certificate.
            return (value instanceof Collection<?> list ? list.stream() : Stream.of(value))
                    .map(path -> ((Path) path).toAbsolutePath().toString())
                    .collect(Collectors.joining("\n"));
        }
        return option.isMultiValue() ? text.replace(',', '\n') : text;
    }

    private void restore() {
        Map<String, String> restored = new TreeMap<>();
        for (OptionSpec option : optionsInFile()) {
            String text = saved.get(key(option));
            if (text == null || given.containsKey(key(option))) {
                continue;
            }
            try {
                assign(option, text);
            } catch (ParameterException e) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "%s holds an invalid value for --%s; give the option again, or add --unset %s."
                                .formatted(
                                        folder.resolve(OptionsFile.NAME), key(option), key(option)),
                        e);
            }
            restored.put(key(option), rules(option).secret() ? "(hidden)" : text);
        }
        if (!restored.isEmpty()) {
            note.accept("Remembered options ('--unset NAME' removes one): " + describe(restored));
        }
    }

    /** Formats options from an {@link OptionsFile} as a command line. */
    public static String describe(Map<String, String> options) {
        List<String> words = new ArrayList<>();
        options.forEach((key, text) ->
                words.add("--" + key + (text.equals(TRUE) ? "" : " " + text.replace('\n', ','))));
        return String.join(" ", words);
    }

    /** Parses a value into the option's field, with a parser that knows only that option. */
    private static void assign(OptionSpec option, String text) {
        CommandSpec single =
                CommandSpec.create().addOption(option.toBuilder().splitRegex("").build());
        Stream<String> values = option.isMultiValue() ? text.lines() : Stream.of(text);
        new CommandLine(single)
                .registerConverter(boolean.class, BooleanConverter::parse)
                .registerConverter(Boolean.class, BooleanConverter::parse)
                .setCaseInsensitiveEnumValuesAllowed(true)
                .parseArgs(values.map(v -> "--" + key(option) + "=" + v).toArray(String[]::new));
    }

    private static boolean isFlag(OptionSpec option) {
        return option.arity().max() == 0;
    }

    private boolean isTyped(OptionSpec option) {
        return command.commandLine().getParseResult().hasMatchedOption(option);
    }

    private Optional<Settings> settings() {
        return command.defaultValueProvider() instanceof Settings settings
                ? Optional.of(settings)
                : Optional.empty();
    }

    private static String key(OptionSpec option) {
        return option.longestName().substring(2);
    }

    /** True if this start unsets the option. */
    public boolean isUnset(String name) {
        return unset.contains(name.substring(2));
    }

    /** True if the option's value does not come from an earlier start. */
    public boolean isGiven(String name) {
        return given.containsKey(name.substring(2));
    }

    /** Remembers a flag as if it had been given, or forgets it. */
    public void setFlag(String name, boolean on) {
        set(name, on ? TRUE : null);
    }

    /** Remembers a value as if it had been given; null forgets it. */
    public void set(String name, @Nullable String text) {
        given.remove(name.substring(2));
        saved.compute(name.substring(2), (_, _) -> text);
    }

    /**
     * Returns the values from all sources, as in an {@link OptionsFile}: the secrets or the rest.
     */
    public SortedMap<String, String> inForce(boolean secret) {
        SortedMap<String, String> values = new TreeMap<>();
        for (OptionSpec option : optionsInFile()) {
            String text = given.getOrDefault(key(option), saved.getOrDefault(key(option), ""));
            if (!text.isEmpty() && rules(option).secret() == secret) {
                values.put(key(option), text);
            }
        }
        return values;
    }

    /** Saves the options for later starts; call it once they have proved usable. */
    public void save() {
        OptionsFile.write(folder, saved);
    }

    /** Saves only the options with these names. */
    public void save(List<String> names) {
        SortedMap<String, String> options = OptionsFile.read(folder);
        names.forEach(name -> options.compute(name.substring(2), (key, _) -> saved.get(key)));
        OptionsFile.write(folder, options);
    }
}
