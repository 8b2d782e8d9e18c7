package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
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

    /** Completes a rendered prompt with the unsplit model in one process, without Sahkar's code. */
    Reference complete(Path model, int maxTokens, String prompt, Path... images)
            throws IOException, InterruptedException {
        Path program = folder.resolve("complete-image");
        Path projector = RandomVisionModel.projectorOf(model);
        List<String> command = new ArrayList<>();
        Stream.concat(Stream.of(program, model, projector, maxTokens, prompt), Stream.of(images))
                .forEach(argument -> command.add(argument.toString()));
        String[] lines = run(new ProcessBuilder(command), images[0].resolveSibling("reference.log")).split("\n", 3);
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
