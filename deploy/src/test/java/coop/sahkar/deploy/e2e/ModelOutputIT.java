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
import coop.sahkar.testing.SystemStage;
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
import org.junit.jupiter.api.TestFactory;

/**
 * Each family's output format, through llama.cpp's tokenizer, a real chat template, two stages and
 * the gateway. {@code model_output_checks.py} writes a scripted model for each case in {@code
 * model-outputs.json}, and checks the responses.
 */
@SystemStage
class ModelOutputIT extends WithPool {
    private static final Path SCRIPTS = Path.of("src", "test", "models");
    private static final int WORKERS = 2;

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.startWorkers(WORKERS, RingOptions.FAST_LINK_CODECS);
        empty.run("policy", "set", "pool.withdrawal_notice_seconds=0");
    }

    @TestFactory
    Stream<DynamicTest> reasoningContentAndToolCallsAreParsed() throws Exception {
        runScript("write", LlamaSources.orSkip().resolve("templates").toString());
        List<Path> families = list(models()).stream().filter(Files::isDirectory).toList();
        assertThat(families).isNotEmpty();
        return families.stream().map(family -> dynamicTest(name(family), () -> check(family)));
    }

    private void check(Path family) throws Exception {
        List<Publication> published = new ArrayList<>();
        try {
            for (Path model : list(family)) {
                PublishOptions options =
                        PublishOptions.local(List.of(pool().address()), TestDefaults.TIME)
                                .withName(name(model).replace(".gguf", ""))
                                .withMinStages(WORKERS);
                published.add(Publisher.publish(model, options, ProgressListener.NONE));
            }
            List<String> ids = published.stream().map(Publication::modelId).toList();
            await("the models to be ready").until(() -> readyModels().containsAll(ids));
            runScript("check", "http://" + pool().address(), name(family));
        } finally {
            for (Publication publication : published) {
                publication.close();
                pool().run("models", "withdraw", publication.modelId());
            }
        }
    }

    private List<String> readyModels() {
        return pool().client().models().stream()
                .filter(ModelInfo::ready)
                .map(ModelInfo::id)
                .toList();
    }

    private void runScript(String command, String... arguments) throws Exception {
        Path output = pool().scratch().resolve("output.txt");
        ProcessBuilder script =
                new ProcessBuilder(
                                "python3",
                                "-B",
                                SCRIPTS.resolve("model_output_checks.py").toString(),
                                command,
                                SCRIPTS.resolve("model-outputs.json").toString(),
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
        return pool().scratch().resolve("scripted");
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
