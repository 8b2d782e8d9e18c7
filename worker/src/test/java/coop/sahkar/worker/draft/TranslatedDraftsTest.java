package coop.sahkar.worker.draft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.collect.Streams;
import com.google.common.primitives.Ints;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.engine.RingSimulation;
import coop.sahkar.worker.engine.SpareRouting;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.FakeStage;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.SequencePool;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.Vocabulary;
import coop.sahkar.worker.warmup.ArithmeticStage;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs a draft model of another vocabulary in a simulated ring, through a failover. The target's
 * tokens are parts of Devanagari and emoji in any order, so most characters are split or broken.
 */
class TranslatedDraftsTest {
    private static final int TOKENS = 80;
    private static final int MAX_TICKS = 1_000;
    private static final int CELLS = 4096;
    private static final int SEQUENCES = 16;
    private static final String TEXT = "नमस्ते 🙂 the दुनिया 👩 fox";

    /**
     * Takes the longest piece first. Token 0 is a control token.
     *
     * @param pieces each with one ISO 8859-1 character per byte
     * @param prefix what the tokenizer puts before every text
     */
    private record ByteVocabulary(List<String> pieces, String prefix) implements Vocabulary {
        /** Merges bytes without regard to characters. */
        static ByteVocabulary bytePairs() {
            String bytes = bytes(TEXT);
            return of(
                    IntStream.range(0, bytes.length() - 2)
                            .mapToObj(i -> bytes.substring(i, i + 2 + i % 2)),
                    "");
        }

        /** Merges whole characters, falls back to bytes, and prepends a space. */
        static ByteVocabulary sentencePiece() {
            int[] points = TEXT.codePoints().toArray();
            return of(
                    IntStream.of(1, 2, 3)
                            .boxed()
                            .flatMap(count ->
                                    IntStream.rangeClosed(0, points.length - count)
                                            .mapToObj(i -> bytes(new String(points, i, count)))),
                    " ");
        }

        private static ByteVocabulary of(Stream<String> merges, String prefix) {
            Stream<String> single = bytes(TEXT + "\n\uFDD0").chars().mapToObj(Character::toString);
            return new ByteVocabulary(
                    Streams.concat(Stream.of(""), single, merges)
                            .distinct()
                            .limit(FakeStage.VOCABULARY_SIZE)
                            .toList(),
                    prefix);
        }

        private static String bytes(String text) {
            return new String(text.getBytes(UTF_8), ISO_8859_1);
        }

        String text(List<Integer> tokens) {
            return tokens.stream().map(pieces::get).collect(Collectors.joining());
        }

        int first(String text) {
            return pieces.indexOf(
                    pieces.stream()
                            .filter(text::startsWith)
                            .max(Comparator.comparingInt(String::length))
                            .orElseThrow());
        }

        @Override
        public int size() {
            return pieces.size();
        }

        @Override
        public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
            List<Integer> tokens = new ArrayList<>();
            for (String rest = text.isEmpty() ? "" : bytes(prefix + text);
                    !rest.isEmpty();
                    rest = rest.substring(Math.max(1, pieces.get(tokens.getLast()).length()))) {
                tokens.add(first(rest));
            }
            return Ints.toArray(tokens);
        }

        @Override
        public byte[] piece(int token) {
            return pieces.get(token).getBytes(ISO_8859_1);
        }

        @Override
        public boolean isEndOfGeneration(int token) {
            return token == 0;
        }
    }

    /** A draft model that continues the target's text, but only if it has read its exact start. */
    private static final class Oracle extends ArithmeticStage {
        private final ByteVocabulary vocabulary;
        private final String text;
        private final Map<Integer, List<Integer>> sequences = new HashMap<>();
        private final int[] next = new int[DraftModel.MAX_ROWS];

        Oracle(ByteVocabulary vocabulary, String text) {
            super(shape(new Span(0, 1), 1, CELLS, SEQUENCES, DraftModel.MAX_ROWS));
            this.vocabulary = vocabulary;
            this.text = text;
        }

        private List<Integer> tokens(int sequence) {
            return sequences.computeIfAbsent(sequence, _ -> new ArrayList<>());
        }

        @Override
        public void compute(BatchInput rows) throws StageException {
            super.compute(rows);
            for (int row = 0; row < rows.count(); row++) {
                int token = rows.token[row];
                int position = rows.position[row];
                rows.forEachSequence(
                        row,
                        sequence -> {
                            tokens(sequence).subList(position, tokens(sequence).size()).clear();
                            tokens(sequence).add(token);
                        });
                String read = vocabulary.text(tokens(rows.sequence[row]));
                next[row] =
                        text.startsWith(read) ? vocabulary.first(text.substring(read.length())) : 1;
            }
        }

        @Override
        public void branch(int from, int to, int shared, int end) {
            super.branch(from, to, shared, end);
            sequences.put(to, new ArrayList<>(tokens(from).subList(0, end)));
        }

        @Override
        public MemorySegment logits(int row) {
            float[] logits = new float[VOCABULARY_SIZE];
            logits[next[row]] = 20;
            return MemorySegment.ofArray(logits);
        }
    }

    /** Runs the draft model one batch at a time, on the caller's thread. */
    private static final class Source extends TreeDraftSource {
        private final Oracle model;
        private final TreeExpander expander;
        private final BatchInput rows =
                new BatchInput(Arena.ofAuto(), DraftModel.MAX_ROWS, FakeStage.WIDTH);

        Source(GenerationStart start, Vocabulary target, Oracle model) {
            super(new DraftTree(start.prompt(), () -> {}, () -> {}));
            this.model = model;
            SequencePool pool = new SequencePool(SEQUENCES);
            DraftCache cache = new DraftCache(model, pool);
            cache.reset(DraftModel.MAX_WINDOW);
            pool.share(1, 1, 0);
            Translation translation =
                    Translation.between(target, model.vocabulary, ChatTemplate.none())
                            .start(start.prompt().length, DraftPrompt.NONE);
            assertThat(translation).isInstanceOf(TextTranslation.class);
            this.expander = new TreeExpander(tree(), cache, translation, start.sampling());
        }

        void step() throws StageException {
            DraftTree.Request request = tree().nextRequest(DraftModel.LEVEL_ROWS);
            if (!request.paths().isEmpty()) {
                rows.clear();
                expander.fill(request, rows);
                if (rows.count() > 0) {
                    model.compute(rows);
                }
                expander.onComputed();
            }
        }

        @Override
        public long nanosPerDraft() {
            return 0;
        }

        @Override
        public void close() {}
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void draftsContinueAfterAFailover(int firstSeed) throws StageException {
        int accepted = 0;
        int tokens = 0;
        for (int seed = firstSeed; seed < 20; seed += 2) {
            RecordingSink sink = generate(seed, 0);
            accepted += Objects.requireNonNull(sink.end).draftsAccepted();
            tokens += sink.tokens.size();
        }
        assertThat(accepted).isGreaterThan(tokens / 3);
    }

    @SeededTest(fixed = 20, campaign = 2_000)
    void theTextIsThatOfTheModelWithoutDrafts(int seed) throws StageException {
        generate(seed, new Random(seed).nextInt(TOKENS));
    }

    /** The target of an even seed has byte pairs, and that of an odd one SentencePiece. */
    private static RecordingSink generate(int seed, int killAfterTokens) throws StageException {
        ByteVocabulary target =
                seed % 2 == 0 ? ByteVocabulary.bytePairs() : ByteVocabulary.sentencePiece();
        ByteVocabulary draft =
                seed % 2 == 0 ? ByteVocabulary.sentencePiece() : ByteVocabulary.bytePairs();
        Random random = new Random(seed);
        List<RouteStage> route = Routes.even(2 + random.nextInt(3));
        RingSimulation ring = new RingSimulation(seed);
        ring.distant = true;
        ring.with(route, CELLS, SEQUENCES).with(SpareRouting.spares(route, 1), CELLS, SEQUENCES);
        ring.routing = new SpareRouting(ring, random);
        int[] prompt = Routes.prompt(12, seed);
        long samplingSeed = 2L * seed; // The text of an even one does not repeat.
        List<Integer> expected = Routes.expected(prompt, samplingSeed, TOKENS);
        RecordingSink sink = new RecordingSink();
        GenerationStart start =
                Routes.start(
                        Routes.ticket(1, 1, route, prompt.length + TOKENS),
                        samplingSeed,
                        prompt,
                        TOKENS,
                        sink);
        Source source =
                new Source(
                        start,
                        target,
                        new Oracle(
                                draft, target.text(Ints.asList(prompt)) + target.text(expected)));
        ring.start(start);
        start.drafter().setDraftSource(source); // instead of the ring's own

        while (sink.tokens.size() <= Math.min(killAfterTokens, expected.size() / 2)
                && ring.step()) {
            source.step();
        }
        ring.kill(route.get(1 + random.nextInt(route.size() - 1)).workerId());
        for (int ticks = 0; sink.end == null && ticks < MAX_TICKS; source.step()) {
            if (!ring.step()) {
                ring.tick(50);
                ticks++;
            }
        }

        assertThat(sink.problem).isNull();
        assertThat(sink.tokens).isEqualTo(expected);
        return sink;
    }
}
