package coop.sahkar.deploy.docs;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.VotingRules;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Extracts from the source code the names that the documentation may mention: routes, settings and
 * types.
 */
final class SourceIndex {

    /** Matches quoted paths, except JSON pointers and paths of executables. */
    private static final Pattern ROUTE =
            Pattern.compile("(?<!at\\(|withArray\\()\"(/(?!bin/)[a-z][^\"/ ]*(?:/[^\"/ ]+)*)\"");

    private static final Pattern TYPE =
            Pattern.compile(
                    "\\b(?:class|record|enum|interface|message|service|rpc|oneof) +([A-Z]\\w+)");

    private final Map<String, String> files;
    private final String sources;

    /**
     * Creates an index.
     *
     * @param files source text by class name
     */
    private SourceIndex(Map<String, String> files) {
        this.files = files;
        this.sources = String.join("\n", files.values());
    }

    static SourceIndex read() throws IOException {
        Map<String, String> all = new TreeMap<>();
        for (Path file : filesIn("src")) {
            if (isSource(file)) {
                String name = file.getFileName().toString().replaceFirst("\\..*", "");
                all.merge(name, Files.readString(file), (one, other) -> one + "\n" + other);
            }
        }
        return new SourceIndex(all);
    }

    /** Lists the files below this folder of every module. */
    static List<Path> filesIn(String folder) throws IOException {
        List<Path> all = new ArrayList<>();
        try (Stream<Path> sources =
                Files.find(
                        Page.ROOT,
                        3,
                        (path, _) ->
                                path.endsWith("src")
                                        && Files.exists(path.resolveSibling("pom.xml")))) {
            for (Path source : sources.toList()) {
                try (Stream<Path> files = Files.walk(source)) {
                    files.filter(file -> file.startsWith(source.resolveSibling(folder)))
                            .filter(Files::isRegularFile)
                            .forEach(all::add);
                }
            }
        }
        return all;
    }

    private static boolean isSource(Path file) {
        return file.toString().matches(".*\\.(java|proto|sh)|.*/launcher/sahkar");
    }

    /** Returns the gateway's HTTP paths. */
    static Set<String> routes() throws IOException {
        Set<String> routes = new TreeSet<>();
        try (Stream<Path> files =
                Files.walk(Page.ROOT.resolve("coordinator/gateway/src/main/java"))) {
            for (Path file : files.filter(f -> f.toString().endsWith(".java")).toList()) {
                ROUTE.matcher(Files.readString(file))
                        .results()
                        .forEach(found -> routes.add(found.group(1)));
            }
        }
        Stream.of(DonorProfile.Field.values()).forEach(field -> routes.add(field.path()));
        return routes;
    }

    /** Returns the policy settings with their default values. */
    static Map<String, String> settings() {
        return new PolicySettings(Policy.DEFAULT, AccessPolicy.DEFAULT, VotingRules.NEW_POOL).all();
    }

    /** Names of classes, tests and messages. */
    Set<String> types() {
        return TYPE.matcher(sources)
                .results()
                .map(found -> found.group(1))
                .collect(Collectors.toSet());
    }

    /**
     * True if a test appears to run a command: all its words are string literals in the test or in
     * the shared fixtures.
     */
    boolean testRuns(String test, List<String> command) {
        String shared = files.getOrDefault("TestPool", "") + files.getOrDefault("Containers", "");
        String text = files.getOrDefault(test, "") + shared;
        return files.containsKey(test)
                && command.stream().allMatch(word -> text.contains("\"" + word + "\""));
    }

    boolean mentions(String word) {
        return sources.contains(word);
    }
}
