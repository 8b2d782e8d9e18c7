package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

/** Messages, help texts and pages name only options that the command in question has. */
class AdviceOptionsTest {
    private static final Pattern STRING = Pattern.compile("\"(?:[^\"\\\\\\n]++|\\\\.)*+\"");
    private static final Pattern OPTION = Pattern.compile("(?<![\\w-])--[a-z][a-z-]*[a-z]");

    /** A command and its arguments, up to a closing quote or the end of a clause. */
    private static final Pattern INVOCATION =
            Pattern.compile(
                    "sahkar (?:service install )?([a-z%]+)(?: ([a-z]+))?[^'\"”`;,|()\\\\]*");

    /** By command, the classes besides its own that write its messages. */
    private static final Map<String, List<String>> SPEAKERS =
            Map.of(
                    "home",
                    List.of("Founder", "HomePool", "PendingModel", "LocalOperatorTools"),
                    "worker",
                    List.of("WorkerConsole", "ConnectionReporter", "WorkerJoin"),
                    "publish",
                    List.of(
                            "ModelReadiness",
                            "ModelLocator",
                            "SidecarKind",
                            "SidecarOptions",
                            "MemoryEstimate"),
                    "models",
                    List.of("FitClient", "FitTable", "DiskUsage"),
                    "doctor",
                    List.of("ReachabilityVerdict"),
                    "status",
                    List.of("StatusReport", "StatusSummary"));

    private final CommandLine root = Sahkar.fullCommandLine();
    private final Map<String, List<String>> messagesByFile = new TreeMap<>();
    private final List<String> wrong = new ArrayList<>();

    @BeforeEach
    void readMessages() throws IOException {
        for (String module :
                List.of("client", "coordinator", "deploy", "governance", "proto", "worker")) {
            Files.walkFileTree(
                    Path.of("..", module),
                    new SimpleFileVisitor<>() {
                        @Override
                        public FileVisitResult preVisitDirectory(
                                Path folder, BasicFileAttributes attributes) {
                            return folder.endsWith("target") || folder.endsWith("test")
                                    ? FileVisitResult.SKIP_SUBTREE
                                    : FileVisitResult.CONTINUE;
                        }

                        @Override
                        public FileVisitResult visitFile(Path file, BasicFileAttributes attributes)
                                throws IOException {
                            String name = file.getFileName().toString();
                            if (name.matches(".*\\.(java|js|sh|ps1)")) {
                                STRING.matcher(Files.readString(file))
                                        .results()
                                        .map(MatchResult::group)
                                        .filter(text -> text.contains(" ") && text.contains("--"))
                                        .forEach(
                                                messagesByFile.computeIfAbsent(
                                                                name, _ -> new ArrayList<>())
                                                        ::add);
                            }
                            return FileVisitResult.CONTINUE;
                        }
                    });
        }
        assertThat(messagesByFile.get("HomeCommand.java")).isNotEmpty();
    }

    @Test
    void everyQuotedCommandHasItsOptions() {
        messagesByFile.values().stream()
                .flatMap(List::stream)
                .flatMap(text -> INVOCATION.matcher(text).results())
                .forEach(call -> {
                    CommandLine command = root.getSubcommands().get(call.group(1));
                    if (command != null) {
                        check(
                                command.getSubcommands()
                                        .getOrDefault(String.valueOf(call.group(2)), command)
                                        .getCommandSpec(),
                                call.group());
                    }
                });

        assertThat(wrong).isEmpty();
    }

    @Test
    void anOptionWithoutACommandBelongsToTheOneThatSpeaks() {
        root.getSubcommands()
                .forEach((name, command) ->
                        Stream.concat(
                                        Stream.of(command.getCommand().getClass().getSimpleName()),
                                        SPEAKERS.getOrDefault(name, List.of()).stream())
                                .flatMap(type ->
                                        messagesByFile
                                                .getOrDefault(type + ".java", List.of())
                                                .stream())
                                .forEach(text ->
                                        check(
                                                command.getCommandSpec(),
                                                INVOCATION.matcher(text).replaceAll(""))));

        assertThat(wrong).isEmpty();
    }

    private void check(CommandSpec command, String text) {
        OPTION.matcher(text)
                .results()
                .map(MatchResult::group)
                .filter(option -> !has(command, option))
                .forEach(option ->
                        wrong.add("%s has no %s: %s".formatted(command.name(), option, text)));
    }

    private static boolean has(CommandSpec command, String option) {
        return command.findOption(option) != null
                || command.negatedOptionsMap().containsKey(option)
                || command.subcommands().values().stream()
                        .anyMatch(sub -> has(sub.getCommandSpec(), option));
    }
}
