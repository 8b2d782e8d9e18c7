package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Keeps the names of model architectures in {@code model.architecture}. Other code reads the values
 * of a row or a family, so a new architecture changes nothing else.
 */
@SystemStage
class ArchitectureNamesTest {
    /** Catalogues of models, generators of models, and the frozen lists of older releases. */
    private static final Pattern EXEMPT =
            Pattern.compile(
                    "/model/(architecture|synthetic)/|/lab/simulate/"
                            + "|/(WellKnownModels|DraftChoice|ImitatedDonor|Capabilities)\\.java");

    /** Words that name something else in these files. */
    private static final Map<String, List<String>> HOMONYMS =
            Map.of(
                    "ChatTemplateOverride.java",
                    List.of("gemma", "phi3"), // chat templates
                    "LlamaEncoder.java",
                    List.of("bert"), // a tokenizer
                    "UnsupportedParameters.java",
                    List.of("deepseek"), // a reasoning format
                    "Projector.java",
                    List.of("clip", "clip"), // the keys of every projector
                    "Limit.java",
                    List.of("llama"), // part of a model's name
                    "CommandGroups.java",
                    List.of("llama"), // the command, and its setting and folder
                    "LlamaCommand.java",
                    List.of("llama", "llama"),
                    "BackendOffer.java",
                    List.of("llama", "llama"),
                    "DownloadedRelease.java",
                    List.of("llama", "llama"),
                    "WorkerNode.java",
                    List.of("llama"));

    /** A literal that is one word, or a metadata key with that prefix. */
    private static final Pattern NAME_OR_KEY = Pattern.compile("\"([\\w-]+)(\\.(?!cpp)[\\w.]*)?\"");

    /** This also finds the names of untested architectures, which have no row. */
    private static final Pattern COMPARISON =
            Pattern.compile(
                    "[aA]rchitecture\\w*(?:\\(\\))?(?:\\.id\\(\\))?\\s*\\.(?:equals|startsWith|endsWith|contains)\\(\\s*\""
                            + "|\"\\.equals\\([\\w.()]*[aA]rchitecture"
                            + "|switch \\([\\w.()]*[aA]rchitecture\\w*(?:\\(\\))?(?:\\.id\\(\\))?\\)");

    @Test
    void noOtherPackageNamesAnArchitecture() {
        Map<String, List<String>> found = new TreeMap<>();
        for (Path file : SourceTree.javaFiles()) {
            String path = SourceTree.relative(file);
            if (path.contains("/src/main/") && !EXEMPT.matcher(path).find()) {
                List<String> names = names(SourceTree.read(file));
                if (!names.isEmpty()) {
                    found.put(file.getFileName().toString(), names);
                }
            }
        }
        assertThat(found)
                .as("add a flag to the row in ArchitectureTable, or a method to Family")
                .containsExactlyInAnyOrderEntriesOf(HOMONYMS);
    }

    @Test
    void findsNamesKeysAndComparisons() {
        assertThat(names("Set.of(\"qwen35\", \"other\")")).containsExactly("qwen35");
        assertThat(names("key(\"glm-dsa.context_length\")")).containsExactly("glm-dsa");
        assertThat(names("manifest.architecture().equals(\"mamba\")")).hasSize(1);
        assertThat(names("\"jamba\".equals(model.getArchitecture())")).hasSize(1);
        assertThat(names("switch (model.architecture().id()) {")).hasSize(1);
        assertThat(names("log(\"llama.cpp\"); switch (architecture.support()) {")).isEmpty();
    }

    private static List<String> names(String source) {
        return Stream.concat(
                        NAME_OR_KEY
                                .matcher(source)
                                .results()
                                .map(literal -> literal.group(1))
                                .filter(name -> !Architecture.of(name).isUntested()),
                        COMPARISON.matcher(source).results().map(comparison -> comparison.group()))
                .toList();
    }
}
