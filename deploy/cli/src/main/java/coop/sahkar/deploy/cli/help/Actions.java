package coop.sahkar.deploy.cli.help;

import java.lang.reflect.Field;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/** Reads the {@link ActionHelp} of a command's actions. */
public final class Actions {
    private Actions() {}

    /** The parameter that selects the action; empty if the command has no actions. */
    static Optional<PositionalParamSpec> parameter(CommandSpec command) {
        return command.positionalParameters().stream()
                .filter(parameter -> parameter.paramLabel().equals("ACTION"))
                .findFirst();
    }

    /** The command's actions by name, in the order of their declaration. */
    static Map<String, ActionHelp> of(CommandSpec command) {
        return parameter(command).map(parameter -> of(parameter.type())).orElse(Map.of());
    }

    private static Map<String, ActionHelp> of(Class<?> type) {
        Map<String, ActionHelp> actions = new LinkedHashMap<>();
        for (Field constant : type.getDeclaredFields()) {
            ActionHelp help = constant.getAnnotation(ActionHelp.class);
            if (help != null) {
                actions.put(name(constant.getName()), help);
            }
        }
        return actions;
    }

    /** The options that concern an action. */
    public static List<String> options(Enum<?> action) {
        ActionHelp help = of(action.getDeclaringClass()).get(name(action.name()));
        return help == null ? List.of() : words(help.options());
    }

    /** How an enum's constant is written on the command line. */
    static String name(String constant) {
        return constant.toLowerCase(Locale.ROOT).replace('_', '-');
    }

    static List<String> words(String text) {
        return Arrays.stream(text.split(" ")).filter(word -> !word.isEmpty()).toList();
    }
}
