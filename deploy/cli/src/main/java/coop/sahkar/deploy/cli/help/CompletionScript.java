package coop.sahkar.deploy.cli.help;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Generates the completion script for bash and zsh from the help pages. picocli's own script offers
 * files only for arguments of the type {@code Path}, and not after {@code --option=}.
 *
 * <p>The script leaves file names to the shell ({@code complete -o default}), which knows how to
 * quote them. Where no file is accepted, it turns that off.
 */
final class CompletionScript {
    private static final Pattern FILE_LABEL = Pattern.compile("\\b(FILE|DIR)\\b");
    private static final Pattern FILE_WORD = Pattern.compile("\\b(a|GGUF) file\\b|like --publish");

    private static final String TEMPLATE =
            """
            # Completes sahkar's commands in bash and zsh.
            if [ -n "${ZSH_VERSION-}" ]; then
              type compdef >/dev/null || { autoload -U +X compinit && compinit; }
              autoload -U +X bashcompinit && bashcompinit
            fi

            # Sets "choices" and "files" for what follows COMMAND or COMMAND:OPTION.
            # COMMAND:- lists the options.
            _sahkar_lookup() {
              case "$1" in
            CASES    *) return 1 ;;
              esac
            }

            _complete_sahkar() {
              local command=sahkar option='' choices='' files='' word i
              for ((i = 1; i < COMP_CWORD; i++)); do
                word=${COMP_WORDS[i]}
                if [ -n "$option" ]; then
                  # bash splits --option=value into three words.
                  [ "$word" = '=' ] || option=''
                elif [[ $word == -?* ]]; then
                  _sahkar_lookup "$command:$word" && option=$word
                elif _sahkar_lookup "$command $word"; then
                  command="$command $word"
                elif [ "$command" = 'sahkar service install' ] && _sahkar_lookup "sahkar $word"; then
                  command="sahkar $word"
                fi
              done
              word=${COMP_WORDS[COMP_CWORD]}
              if [ -n "$option" ]; then
                _sahkar_lookup "$command:$option"
                word=${word#=}
              elif [[ $word == -* ]]; then
                _sahkar_lookup "$command:-"
              else
                _sahkar_lookup "$command"
              fi
              [ -n "$files" ] || compopt +o default 2>/dev/null
              local IFS=$' \\t\\n'
              COMPREPLY=($(compgen -W "$choices" -- "$word"))
            }

            complete -F _complete_sahkar -o default sahkar
            """;

    /** The patterns of the {@code case} statement, by the assignments of their branch. */
    private final Map<String, List<String>> branches = new TreeMap<>();

    private CompletionScript() {}

    static String of(CommandSpec root) {
        CommandSpec tree = CommandSpec.create();
        root.options().forEach(option -> tree.addOption(option.toBuilder().build()));
        root.subcommands()
                .forEach((name, command) ->
                        tree.addSubcommand(name, HelpPages.FULL.of(command.getCommandSpec())));
        CompletionScript script = new CompletionScript();
        script.addCommand(root.name(), tree);
        StringBuilder cases = new StringBuilder();
        script.branches.forEach((assignments, patterns) ->
                cases.append("    %s) %s ;;\n".formatted(String.join("|", patterns), assignments)));
        return TEMPLATE.replace("CASES", cases);
    }

    private void addCommand(String name, CommandSpec page) {
        // An action's page names its parameters only in the synopsis.
        boolean takesFile =
                page.positionalParameters().stream().anyMatch(CompletionScript::takesFile)
                        || takesFile(
                                String.join(" ", page.usageMessage().customSynopsis()),
                                page.usageMessage().description());
        add(name, page.subcommands().keySet(), takesFile);
        add(
                name + ":-",
                page.options().stream().flatMap(option -> Stream.of(option.names())).toList(),
                false);
        for (OptionSpec option : page.options()) {
            if (option.arity().max() > 0) {
                Iterable<String> values = option.completionCandidates();
                for (String spelling : option.names()) {
                    add(
                            name + ":" + spelling,
                            values == null ? List.of() : values,
                            takesFile(option));
                }
            }
        }
        for (Map.Entry<String, CommandLine> child : page.subcommands().entrySet()) {
            addCommand(name + " " + child.getKey(), child.getValue().getCommandSpec());
        }
    }

    private void add(String key, Iterable<String> choices, boolean files) {
        branches.computeIfAbsent(
                        "choices='%s' files=%s"
                                .formatted(String.join(" ", choices), files ? "yes" : "''"),
                        _ -> new ArrayList<>())
                .add("'" + key + "'");
    }

    private static boolean takesFile(ArgSpec argument) {
        return List.of(argument.auxiliaryTypes()).contains(Path.class)
                || takesFile(argument.paramLabel(), argument.description());
    }

    /** A MODEL is a published model, unless its description says that it may be a file. */
    private static boolean takesFile(String label, String[] description) {
        return FILE_LABEL.matcher(label).find()
                || (label.contains("MODEL")
                        && FILE_WORD.matcher(String.join(" ", description)).find());
    }
}
