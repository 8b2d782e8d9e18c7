package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.Architecture;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.gguf.UnsupportedArchitectures;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Compares our tables with the source of the release that {@code sahkar llama} installs, which is
 * newer than the bundled one that {@code KnownArchitecturesTest} reads.
 */
@SystemStage
class LlamaSourceIT {
    private static List<MatchResult> matches(String file, String pattern) throws IOException {
        Path source = LlamaVision.orSkip().folder().resolve("../../llama.cpp");
        return Pattern.compile(pattern, Pattern.MULTILINE)
                .matcher(Files.readString(source.resolve(file)))
                .results()
                .toList();
    }

    @Test
    void everyArchitectureIsServedOrRefusedWithAReason() throws IOException {
        List<String> ids =
                matches("src/llama-arch.cpp", "\\{ LLM_ARCH_\\w+, +\"([^\"(]+)\"").stream()
                        .map(match -> match.group(1))
                        .toList();
        String withoutReason = UnsupportedArchitectures.explain("?");

        assertThat(ids)
                .containsAll(Stream.of(Architecture.values()).map(Architecture::id).toList());
        assertThat(ids)
                .filteredOn(id -> Architecture.ofId(id).isEmpty())
                .noneMatch(id ->
                        UnsupportedArchitectures.explain(id)
                                .equals(withoutReason.replace("?", id)));
    }

    @Test
    void everyTensorTypeIsKnownByItsId() throws IOException {
        assertThat(matches("ggml/include/ggml.h", "^ +GGML_TYPE_(?!COUNT)(\\w+) += (\\d+),"))
                .map(match -> match.group(1) + "=" + match.group(2))
                .containsExactlyElementsOf(
                        Stream.of(TensorType.values())
                                .map(type -> type + "=" + type.id())
                                .toList());
    }
}
