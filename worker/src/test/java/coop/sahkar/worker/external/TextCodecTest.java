package coop.sahkar.worker.external;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.ByteArrayOutputStream;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

final class TextCodecTest {
    private static final List<String> CONTROL = List.of("<s>", "</s>", "[INST]");
    private static final List<String> PARTS =
            List.of("a", " ", "  b", "\n", "[INST]", "न", "😀", "[");

    static Stream<Vocabulary> vocabularies() {
        return Stream.of(
                TestVocabularies.bytePairs(CONTROL, List.of()),
                TestVocabularies.sentencePiece(CONTROL, List.of()));
    }

    @ParameterizedTest
    @MethodSource("vocabularies")
    void anEngineReadsTheSamePromptAndTheWorkerTheSameReply(Vocabulary vocabulary) {
        TextCodec codec = new TextCodec(vocabulary);
        Random random = new Random(1);
        for (int round = 0; round < 200; round++) {
            String text =
                    random.ints(8, 0, PARTS.size())
                            .mapToObj(PARTS::get)
                            .collect(Collectors.joining());
            int[] prompt = vocabulary.tokenize(text, true, true);

            assertThat(codec.text(prompt)).isEqualTo(text);
            assertThat(codec.keepsMarkers(prompt, text)).isTrue();
            ByteArrayOutputStream reply = new ByteArrayOutputStream();
            for (int token : codec.tokens(text.getBytes(UTF_8)).orElseThrow()) {
                reply.writeBytes(vocabulary.pieceWithSpecial(token));
            }
            assertThat(reply.toString(UTF_8)).isEqualTo(text);
        }
    }
}
