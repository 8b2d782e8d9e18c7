package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;
import static org.awaitility.Awaitility.await;

import coop.sahkar.client.ModelInfo;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/** llama.cpp with libmtmd, as {@code build-llama-vision.sh} builds it. */
record LlamaVision(Path folder) {
    /** Stands for an image in a prompt. */
    static final String IMAGE = "<__media__>";

    /** A greedy completion. */
    record Reference(int promptTokens, List<Double> logprobs, String text) {}

    static LlamaVision orSkip() {
        return new LlamaVision(
                ConfiguredPath.orSkip(
                        "sahkar.test.llamaVision", "llama.cpp with libmtmd", "encoding of images"));
    }

    /** Publishes a model with the command, which must find the projector by itself. */
    static void publish(TestPool pool, Path model, String id, int stages) throws IOException {
        try (Node publisher =
                pool.startCommand(
                        "publish",
                        model.toString(),
                        "--name",
                        id,
                        "--min-stages",
                        String.valueOf(stages))) {
            publisher.awaitOutput("the model reads images");
            await("the publisher to exit").until(() -> !publisher.alive());
            assertThat(publisher.exitCode()).as(publisher::output).isZero();
            awaitServed(pool, id);
        }
    }

    /** Waits until the model of this name is served, and makes it the pool's current one. */
    static void awaitServed(Pool pool, String name) {
        Callable<Optional<String>> id =
                () ->
                        pool.client().models().stream()
                                .map(ModelInfo::id)
                                .filter(known -> known.startsWith(name + "@"))
                                .findFirst();
        pool.awaitServed(
                await(name).ignoreExceptions().until(id, Optional::isPresent).orElseThrow());
    }

    static String base64(Path file) throws IOException {
        return Base64.getEncoder().encodeToString(Files.readAllBytes(file));
    }

    /** Completes a rendered prompt with the unsplit model in one process, without Sahkar's code. */
    Reference complete(Path model, int maxTokens, String prompt, Path... images)
            throws IOException, InterruptedException {
        Path program = folder.resolve("complete-image");
        Path projector = RandomVisionModel.projectorOf(model);
        List<String> command = new ArrayList<>();
        Stream.concat(Stream.of(program, model, projector, maxTokens, prompt), Stream.of(images))
                .forEach(argument -> command.add(argument.toString()));
        String[] lines =
                run(new ProcessBuilder(command), images[0].resolveSibling("reference.log"))
                        .split("\n", 3);
        return new Reference(
                Integer.parseInt(lines[0]),
                Stream.of(lines[1].split(" ")).map(Double::valueOf).toList(),
                lines[2]);
    }

    /** Returns a process's output, and fails with its log unless the exit code is 0. */
    static String run(ProcessBuilder command, Path log) throws IOException, InterruptedException {
        Process process = command.redirectError(log.toFile()).start();
        try {
            byte[] output = process.getInputStream().readAllBytes();
            assertThat(process.waitFor()).as(() -> contentOf(log.toFile())).isZero();
            return new String(output, StandardCharsets.UTF_8);
        } finally {
            process.destroyForcibly();
        }
    }
}
