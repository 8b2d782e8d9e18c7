package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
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

    /** llama.cpp's architectures, by the names of their constants. */
    private static Map<String, String> architectures() throws IOException {
        return matches("src/llama-arch.cpp", "\\{ (LLM_ARCH_\\w+), +\"([^\"(]+)\"").stream()
                .collect(Collectors.toMap(match -> match.group(1), match -> match.group(2)));
    }

    /** The architectures of the cases of a switch, which the pattern's group contains. */
    private static List<String> cases(String file, String pattern) throws IOException {
        Map<String, String> names = architectures();
        return Pattern.compile("LLM_ARCH_\\w+")
                .matcher(matches(file, pattern).getFirst().group(1))
                .results()
                .map(constant -> names.get(constant.group()))
                .toList();
    }

    @Test
    void theTestsBuildWhatDonorsDownload() throws IOException {
        String built =
                Files.readString(LlamaVision.orSkip().folder().resolve("../../commit")).strip();
        String pins = Files.readString(Path.of("src/main/llama-archives.txt"));
        String archives = Files.readString(Path.of("src/test/platforms/build-llama-archives.sh"));
        String build = firstGroup("RELEASE=(\\w+)", archives);

        assertThat(firstGroup("Commit: (\\w+)", pins)).isEqualTo(built);
        assertThat(Pattern.compile("\\bb\\d{5}\\b").matcher(pins).results().map(MatchResult::group))
                .containsOnly(build);
        assertThat(Files.readString(Path.of("src/test/models/build-llama-vision.sh")))
                .contains(firstGroup("(SHA256=\\w+)", archives));
    }

    private static String firstGroup(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().findFirst().orElseThrow().group(1);
    }

    @Test
    void theManualCountsTheArchitecturesAndExplainsEachRefusal() throws IOException {
        Collection<String> ids = architectures().values();
        List<String> refused =
                ids.stream().filter(id -> Architecture.of(id).refusal().isPresent()).toList();
        long split = Architecture.all().stream().filter(Architecture::isSplittable).count();
        long untested = ids.stream().filter(id -> Architecture.of(id).isUntested()).count();
        long encoders =
                ids.stream()
                        .filter(id -> Architecture.of(id).support() == Architecture.Support.ENCODER)
                        .count();
        long whole = ids.size() - split - encoders - refused.size();
        String page = Files.readString(Path.of("..", "docs", "models.md"));
        String section = page.substring(page.indexOf("## Refused models"));

        assertThat(ids)
                .containsAll(
                        Architecture.all().stream()
                                .filter(row -> row.refusal().isEmpty())
                                .map(Architecture::id)
                                .toList());
        assertThat(page)
                .contains(
                        "Of the %d text decoders that llama.cpp v1.0 runs, %d can be split and %d run whole, %d of them after a load test; none is refused."
                                .formatted(split + whole, split, whole, untested),
                        "Of its %d other architectures, %d are served as encoders, and these %d are refused:"
                                .formatted(encoders + refused.size(), encoders, refused.size()));
        assertThat(refused).allMatch(id -> section.contains("`" + id + "`"), "is in the manual");
    }

    @Test
    void modelsWithAnEncoderOrWithoutACacheAreRefusedBeforeTheirDownload() throws IOException {
        String cacheless = "((?:\\s*case LLM_ARCH_\\w+:)+)\\s*\\{\\s*res = nullptr;";
        String withEncoder = "^bool llama_model_has_encoder([^}]+)";

        assertThat(cases("src/llama-model.cpp", cacheless))
                .contains("bert", "llada")
                .noneMatch(id -> Architecture.of(id).isUntested());
        assertThat(cases("src/llama-model.cpp", withEncoder))
                .contains("t5")
                .noneMatch(id -> Architecture.of(id).isUntested());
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
