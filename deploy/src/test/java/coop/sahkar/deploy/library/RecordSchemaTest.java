package coop.sahkar.deploy.library;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.AnswerFormat;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.ToolCall;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.grammar.SchemaGrammar;
import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.testing.SeededTest;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.json.JsonMapper;

/** The library parses every text that a pool's grammar allows for an application's type. */
class RecordSchemaTest {
    private static final int TEXTS_PER_TYPE = 40;

    /** The declared types that are tested as roots, beside the generated records. */
    private static final List<String> ROOTS =
            List.of(
                    "Expression",
                    "Named",
                    "Cat",
                    "Wrapped",
                    "Gift",
                    "Paired",
                    "Deduced",
                    "Tree",
                    "Bean");

    @SeededTest(fixed = 1, campaign = 20)
    void everyTextOfTheGrammarIsParsed(int seed, @TempDir Path directory)
            throws IOException, ClassNotFoundException {
        Random random = new Random(seed);
        List<String> records = new RecordGenerator(random).records();
        Path source =
                Files.writeString(directory.resolve("Types.java"), RecordGenerator.source(records));
        assertThat(
                        ToolProvider.getSystemJavaCompiler()
                                .run(
                                        null,
                                        null,
                                        null,
                                        "-proc:none",
                                        "-encoding",
                                        "UTF-8",
                                        source.toString()))
                .isZero();

        List<String> failures = new ArrayList<>();
        ClassLoader previous = Thread.currentThread().getContextClassLoader();
        try (URLClassLoader loader =
                new URLClassLoader(new URL[] {directory.toUri().toURL()}, previous)) {
            Thread.currentThread().setContextClassLoader(loader); // for class names as type IDs
            for (int i = 0; i < records.size(); i++) {
                String components = records.get(i);
                failure(loader.loadClass("Types$R" + i), random)
                        .ifPresent(why -> failures.add(components + ": " + why));
            }
            for (String root : ROOTS) {
                failure(loader.loadClass("Types$" + root), random)
                        .ifPresent(why -> failures.add(root + ": " + why));
            }
        } finally {
            Thread.currentThread().setContextClassLoader(previous);
        }
        assertThat(String.join("\n", failures)).isEmpty();
    }

    private static Optional<String> failure(Class<?> type, Random random) {
        String text = "";
        try {
            String schema = AnswerFormat.JsonSchema.of(type).schema();
            String grammar = SchemaGrammar.of(JsonMapper.shared().readTree(schema), "schema");
            assertThat(Grammar.fault(grammar)).as(schema).isEmpty();
            GrammarSampler sampler = new GrammarSampler(grammar);
            for (int i = 0; i < TEXTS_PER_TYPE; i++) {
                text = sampler.sample(random);
                assertThat(new ToolCall("1", "tool", text).arguments(type)).isInstanceOf(type);
            }
            return Optional.empty();
        } catch (InferenceException e) {
            return Optional.of(e.getCause() + " in " + text);
        } catch (IllegalArgumentException | InvalidRequestException refused) {
            return Optional.of(refused.toString());
        }
    }
}
