package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import coop.sahkar.client.ModelInfo;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.testing.LlamaSources;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.ring.RingOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.function.Executable;

/**
 * The scripted models of a file of cases, which {@code model_output_checks.py} writes and checks.
 */
final class ScriptedModels {
    static final int STAGES = 2;

    private static final Path SCRIPTS = Path.of("src", "test", "models");

    private final InProcessPool pool;
    private final Path cases;

    ScriptedModels(InProcessPool pool, String casesFile) {
        this.pool = pool;
        this.cases = SCRIPTS.resolve(casesFile);
    }

    /** Starts the workers of an empty pool, and lets it withdraw models at once. */
    static void populate(InProcessPool empty, int workers) throws Exception {
        empty.startWorkers(workers, RingOptions.FAST_LINK_CODECS);
        empty.run("policy", "set", "pool.withdrawal_notice_seconds=0");
    }

    /** Writes the models, and returns a test of each family's cases. */
    Stream<DynamicTest> write() throws Exception {
        runScript("write", LlamaSources.orSkip().resolve("templates").toString());
        List<Path> families = list(models()).stream().filter(Files::isDirectory).toList();
        assertThat(families).isNotEmpty();
        String gateway = "http://" + pool.address();
        return families.stream()
                .map(ScriptedModels::name)
                .map(family ->
                        dynamicTest(
                                family,
                                () -> serve(family, () -> runScript("check", gateway, family))));
    }

    /** Runs a test while the pool serves a family's models, each in two stages. */
    void serve(String family, Executable test) throws Throwable {
        List<Publication> published = new ArrayList<>();
        try {
            for (Path model : list(models().resolve(family))) {
                PublishOptions options =
                        PublishOptions.local(List.of(pool.address()), TestDefaults.TIME)
                                .withName(name(model).replace(".gguf", ""))
                                .withMinStages(STAGES);
                published.add(Publisher.publish(model, options, ProgressListener.NONE));
            }
            List<String> ids = published.stream().map(Publication::modelId).toList();
            await("the models to be ready").until(() -> readyModels().containsAll(ids));
            test.execute();
        } finally {
            for (Publication publication : published) {
                publication.close();
                pool.run("models", "withdraw", publication.modelId());
            }
        }
    }

    private List<String> readyModels() {
        return pool.client().models().stream().filter(ModelInfo::ready).map(ModelInfo::id).toList();
    }

    private void runScript(String command, String... arguments) throws Exception {
        Path output = pool.scratch().resolve("output.txt");
        ProcessBuilder script =
                new ProcessBuilder(
                                "python3",
                                "-B",
                                SCRIPTS.resolve("model_output_checks.py").toString(),
                                command,
                                cases.toString(),
                                models().toString())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile());
        script.command().addAll(List.of(arguments));
        script.environment().put("PYTHONPATH", LlamaSources.orSkip().resolve("python").toString());
        Process process = script.start();
        try {
            assertThat(process.waitFor(TestDefaults.HANG_SECONDS, TimeUnit.SECONDS))
                    .as("the script ended")
                    .isTrue();
            assertThat(process.exitValue())
                    .withFailMessage(() -> contentOf(output.toFile()))
                    .isZero();
        } finally {
            process.destroyForcibly();
        }
    }

    private Path models() {
        return pool.scratch().resolve("scripted");
    }

    private static String name(Path path) {
        return String.valueOf(path.getFileName());
    }

    private static List<Path> list(Path folder) throws IOException {
        try (Stream<Path> files = Files.list(folder)) {
            return files.sorted().toList();
        }
    }
}
