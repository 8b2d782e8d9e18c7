package coop.sahkar.deploy.docs;

import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.vote.VotingRules;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** What the product has that pages may name, as its sources say. */
final class Product {
    private static final List<String> MODULES =
            List.of("proto", "governance", "coordinator", "worker", "client", "deploy");

    /** Paths in quotes, other than those that lead into JSON or to a program. */
    private static final Pattern ROUTE =
            Pattern.compile("(?<!at\\(|withArray\\()\"(/(?!bin/)[a-z][^\"/ ]*(?:/[^\"/ ]+)*)\"");

    private static final Pattern TYPE =
            Pattern.compile(
                    "\\b(?:class|record|enum|interface|message|service|rpc|oneof) +([A-Z]\\w+)");

    private final Map<String, String> files;
    private final String sources;

    /**
     * @param files by the names of their classes
     */
    private Product(Map<String, String> files) {
        this.files = files;
        this.sources = String.join("\n", files.values());
    }

    static Product read() throws IOException {
        Map<String, String> all = new TreeMap<>();
        for (String module : MODULES) {
            try (Stream<Path> files = Files.walk(Page.TOP.resolve(module).resolve("src"))) {
                for (Path file : files.filter(Product::source).toList()) {
                    String name = file.getFileName().toString().replaceFirst("\\..*", "");
                    all.merge(name, Files.readString(file), (one, other) -> one + "\n" + other);
                }
            }
        }
        return new Product(all);
    }

    private static boolean source(Path file) {
        return file.toString().matches(".*\\.(java|proto|sh)|.*/launcher/sahkar");
    }

    /** Paths that a gateway answers at. */
    static Set<String> routes() throws IOException {
        Set<String> routes = new TreeSet<>();
        try (Stream<Path> files = Files.walk(Page.TOP.resolve("coordinator/src/main/java"))) {
            for (Path file : files.filter(f -> f.toString().endsWith(".java")).toList()) {
                ROUTE.matcher(Files.readString(file))
                        .results()
                        .forEach(found -> routes.add(found.group(1)));
            }
        }
        return routes;
    }

    /** The settings of the policy, with what they are in a new pool. */
    static Map<String, String> settings() {
        return new PolicySettings(Policy.DEFAULT, AccessPolicy.DEFAULT, VotingRules.DEFAULT).all();
    }

    /** Names of classes, tests and messages. */
    Set<String> types() {
        return TYPE.matcher(sources)
                .results()
                .map(found -> found.group(1))
                .collect(Collectors.toSet());
    }

    /** Whether a test runs a command: the words stand in it, or in what tests share. */
    boolean tries(String test, List<String> command) {
        String shared = files.getOrDefault("TestPool", "") + files.getOrDefault("Containers", "");
        String text = files.getOrDefault(test, "") + shared;
        return files.containsKey(test)
                && command.stream().allMatch(word -> text.contains("\"" + word + "\""));
    }

    boolean mentions(String word) {
        return sources.contains(word);
    }
}
