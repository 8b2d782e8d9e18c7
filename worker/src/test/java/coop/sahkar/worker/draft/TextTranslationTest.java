package coop.sahkar.worker.draft;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.primitives.Bytes;
import com.google.common.primitives.Ints;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.draft.DraftCache.Row;
import coop.sahkar.worker.llama.TestVocabularies;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.KvTree.Node;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.Vocabulary;
import coop.sahkar.worker.warmup.ArithmeticStage;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class TextTranslationTest {
    private static final List<String> WORDS =
            List.of(
                    " the", " fox", "es", "\n", "    ", "):", "12", "3", " नमस्ते", "क्षि", "🙂",
                    " 👩‍🌾", "é", ".");

    /** Takes the longest piece first. */
    private record Greedy(List<String> pieces) implements Vocabulary {
        Greedy(String pieces) {
            this(List.of(pieces.split("\\|", -1)));
        }

        @Override
        public int size() {
            return pieces.size();
        }

        @Override
        public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
            return pieces.stream()
                    .filter(text::startsWith)
                    .max(Comparator.comparingInt(String::length))
                    .map(first ->
                            Ints.concat(
                                    new int[] {pieces.indexOf(first)},
                                    tokenize(text.substring(first.length()), false, false)))
                    .orElse(new int[0]);
        }

        @Override
        public byte[] piece(int token) {
            return pieces.get(token).getBytes(UTF_8);
        }

        @Override
        public boolean isEndOfGeneration(int token) {
            return false;
        }
    }

    /**
     * Returns the weights of the target's next pieces after a text.
     *
     * @param model the draft model's next pieces, by the text that it has read
     */
    private static Map<String, Double> next(
            Greedy target, Greedy draft, String text, Map<String, Map<String, Double>> model) {
        Translation translation =
                Translation.between(target, draft, ChatTemplate.none()).start(1, DraftPrompt.NONE);
        int[] tokens = target.tokenize(text, false, false);
        translation.commit(tokens, tokens.length);
        var tree =
                new KvTree<Row>(
                        new ArithmeticStage(ArithmeticStage.shape(new Span(0, 1), 1, 1, 1, 1)),
                        () -> 0,
                        new SequencePool(1),
                        _ -> {});
        addRows(tree, tree.root(), "", draft, model);
        List<Node<Row>> rows = new ArrayList<>();
        for (int token : translation.continuation(List.of())) {
            rows.add(
                    Objects.requireNonNull(
                            (rows.isEmpty() ? tree.root() : rows.getLast()).child(token)));
        }
        return translation.next(List.of(), rows).stream()
                .collect(
                        Collectors.toMap(
                                one -> target.pieces.get(one.token()), Candidate::probability));
    }

    private static void addRows(
            KvTree<Row> tree,
            Node<Row> parent,
            String read,
            Greedy draft,
            Map<String, Map<String, Double>> model) {
        for (String piece : draft.pieces) {
            Map<String, Double> next = model.get(read + piece);
            if (next != null) {
                List<Candidate> candidates =
                        next.entrySet().stream()
                                .map(one ->
                                        new Candidate(
                                                draft.pieces.indexOf(one.getKey()), one.getValue()))
                                .toList();
                addRows(
                        tree,
                        tree.add(parent, draft.pieces.indexOf(piece), new Row(candidates)),
                        read + piece,
                        draft,
                        model);
            }
        }
    }

    @Test
    void aLongerTokenCountsForTheTargetsFirstToken() {
        assertThat(
                        next(
                                new Greedy("A| light|house| cat"),
                                new Greedy("A| cat| lighthouse| light"),
                                "A",
                                Map.of(
                                        "A",
                                        Map.of(" lighthouse", 0.5, " light", 0.25, " cat", 0.25))))
                .isEqualTo(Map.of(" light", 0.75, " cat", 0.25));
    }

    @Test
    void anUnfinishedTokenIsContinued() {
        assertThat(
                        next(
                                new Greedy("A| light|house| is"),
                                new Greedy("A| is| lighthouse| light"),
                                "A light",
                                Map.of(
                                        "A",
                                        Map.of(" lighthouse", 0.75, " light", 0.25),
                                        "A light",
                                        Map.of(" is", 1.0))))
                .isEqualTo(Map.of("house", 0.75, " is", 0.25));
    }

    @Test
    void severalTokensMergeIntoOneOfTheTarget() {
        assertThat(
                        next(
                                new Greedy("=|1|12|123|;"),
                                new Greedy("=|;|1|2|3"),
                                "=",
                                Map.of(
                                        "=",
                                        Map.of("1", 1.0),
                                        "=1",
                                        Map.of("2", 0.5, ";", 0.5),
                                        "=12",
                                        Map.of("3", 0.5, ";", 0.5))))
                .isEqualTo(Map.of("1", 0.5, "12", 0.25, "123", 0.25));
    }

    @Test
    void whatTheTargetWouldHaveMergedDoesNotFollow() {
        assertThat(
                        next(
                                new Greedy("=|1|12|2|;"),
                                new Greedy("=|;|1|2|3"),
                                "=1",
                                Map.of("=", Map.of("1", 1.0), "=1", Map.of("2", 0.5, ";", 0.5))))
                .isEqualTo(Map.of(";", 0.5));
    }

    /**
     * Both vocabularies split emoji and Devanagari into bytes, and SentencePiece prepends a space.
     */
    @SeededTest(fixed = 20, campaign = 2_000)
    void theDraftModelReadsExactlyTheTargetsText(int seed) {
        Random random = new Random(seed);
        boolean swapped = seed % 2 == 0;
        Vocabulary target = swapped ? Real.BYTE_PAIRS : Real.SENTENCE_PIECE;
        Vocabulary draft = swapped ? Real.SENTENCE_PIECE : Real.BYTE_PAIRS;
        String text =
                random.ints(60, 0, WORDS.size()).mapToObj(WORDS::get).collect(Collectors.joining());
        List<Integer> tokens = Ints.asList(target.tokenize(text, false, false));
        Translation translation =
                Translation.between(target, draft, ChatTemplate.none()).start(1, DraftPrompt.NONE);

        for (int length = 1; length < tokens.size(); length += 1 + random.nextInt(3)) {
            translation.commit(Ints.toArray(tokens), length);
            int end = Math.min(tokens.size(), length + random.nextInt(6));
            List<Integer> read = new ArrayList<>(translation.settled());
            read.addAll(translation.continuation(tokens.subList(length, end)));

            assertThat(bytes(draft, read)).isEqualTo(bytes(target, tokens.subList(0, end)));
            assertThat(translation.continuation(List.of())).hasSizeBetween(1, 8);
        }
    }

    private static final class Real {
        static final Vocabulary BYTE_PAIRS =
                TestVocabularies.bytePairs(List.of("<s>", "</s>"), List.of());
        static final Vocabulary SENTENCE_PIECE =
                TestVocabularies.sentencePiece(List.of("<s>", "</s>"), List.of());

        private Real() {}
    }

    private static byte[] bytes(Vocabulary vocabulary, List<Integer> tokens) {
        return Bytes.concat(tokens.stream().map(vocabulary::piece).toArray(byte[][]::new));
    }

    @Test
    void aChatIsReadThroughTheDraftModelsOwnTemplate() {
        Greedy target = new Greedy("[INST]|Hi|[/INST]|!");
        Greedy draft = new Greedy("!|Hi|User: |Bot: ");
        Translation translation =
                Translation.between(target, draft, ChatTemplate.none())
                        .start(3, (own, _) -> own.tokenize("User: HiBot: ", false, true));

        translation.commit(target.tokenize("[INST]Hi[/INST]Hi!", false, true), 5);

        assertThat(
                        new String(
                                Bytes.concat(
                                        bytes(draft, translation.settled()),
                                        bytes(draft, translation.continuation(List.of()))),
                                UTF_8))
                .isEqualTo("User: HiBot: Hi!");
    }
}
