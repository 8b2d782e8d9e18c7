package coop.sahkar.worker.encoder;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.ComputeFaults;
import coop.sahkar.proto.Problem;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.worker.encoder.EncoderEngine.Outcome;
import coop.sahkar.worker.encoder.EncoderTokenizer.Input;
import coop.sahkar.worker.stage.Vocabulary;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Batching, priority and input formats, with an encoder whose output is its input's length. */
class EncoderEngineTest {
    private static final int MAX_TOKENS = 2 * EncoderEngine.BATCH_TOKENS;
    private static final Duration BATCH_TIME = Duration.ofSeconds(1);

    /** A text of which two fill a batch. */
    private static final String HALF = "x".repeat(EncoderEngine.BATCH_TOKENS / 2 - 2);

    private final ManualTime time = new ManualTime(ManualTime.START, 100);
    private final AtomicBoolean generating = new AtomicBoolean();
    private final List<List<String>> batches = new CopyOnWriteArrayList<>();
    private final EncoderEngine engine =
            new EncoderEngine("m", FakeEncoder::new, generating::get, (_, _) -> {}, time);

    /** One token per character, between the special tokens {@code <} and {@code >}. */
    private static final class Characters implements Vocabulary {
        @Override
        public int size() {
            return Character.MAX_VALUE;
        }

        @Override
        public int[] tokenize(String text, boolean addSpecial, boolean parseSpecial) {
            return (addSpecial ? "<" + text + ">" : text).chars().toArray();
        }

        @Override
        public byte[] piece(int token) {
            return new byte[] {(byte) token};
        }

        @Override
        public boolean isEndOfGeneration(int token) {
            return false;
        }
    }

    private final class FakeEncoder implements Encoder {
        @Override
        public EncoderTokenizer tokenizer() {
            return new EncoderTokenizer(new Characters(), MAX_TOKENS, false, false, null);
        }

        @Override
        public List<float[]> encode(List<Input> inputs) {
            batches.add(inputs.stream().map(EncoderEngineTest::text).toList());
            time.jump(BATCH_TIME);
            return inputs.stream()
                    .map(EncoderEngineTest::text)
                    .map(text -> new float[] {text.equals("<NaN>") ? Float.NaN : text.length()})
                    .toList();
        }

        @Override
        public void close() {}
    }

    private static String text(Input input) {
        return new String(input.tokens(), 0, input.tokens().length);
    }

    private CompletableFuture<Outcome> submit(List<String> texts) {
        return engine.submit(new EncoderEngine.Job(texts, "", false, 0, 0, _ -> {}));
    }

    private static Problem problem(CompletableFuture<Outcome> outcome) {
        return ((EncoderEngine.Failed) outcome.join()).problem();
    }

    @AfterEach
    void close() {
        engine.close();
        time.close();
    }

    @Test
    void jobsShareABatchAndKeepTheirOrder() {
        CompletableFuture<Outcome> first = submit(List.of("a", "bbb", "cc"));
        CompletableFuture<Outcome> second = submit(List.of("dddd"));
        engine.launch();

        EncoderEngine.Encoded encoded = (EncoderEngine.Encoded) first.join();

        assertThat(encoded.outputs()).extracting(output -> output[0]).containsExactly(3f, 5f, 4f);
        assertThat(encoded.tokens()).isEqualTo(12);
        assertThat(second.join()).isInstanceOf(EncoderEngine.Encoded.class);
        assertThat(batches).hasSize(1);
    }

    @Test
    void aQueryDoesNotWaitForAnUpload() {
        CompletableFuture<Outcome> upload = submit(Collections.nCopies(10, HALF));
        var _ = submit(List.of("query"));
        engine.launch();

        upload.join();

        assertThat(batches.getFirst()).contains("<query>");
        assertThat(batches).allSatisfy(batch -> assertThat(batch).hasSizeLessThanOrEqualTo(2));
    }

    @Test
    void pausesWhileAnotherModelGeneratesButIsNotStarved() {
        generating.set(true);
        CompletableFuture<Outcome> outcome = submit(Collections.nCopies(4, HALF));
        engine.launch();

        time.awaitSleepers(1);
        assertThat(batches).hasSize(1);

        time.jump(BATCH_TIME.multipliedBy(EncoderEngine.PAUSE_FACTOR));
        assertThat(outcome.join()).isInstanceOf(EncoderEngine.Encoded.class);
    }

    @Test
    void aCancelledJobIsNotComputed() {
        submit(List.of("cancelled")).cancel(false);
        CompletableFuture<Outcome> other = submit(List.of("other"));
        engine.launch();

        other.join();

        assertThat(batches).containsExactly(List.of("<other>"));
    }

    @Test
    void aBadTextFailsOnlyItsOwnJob() {
        CompletableFuture<Outcome> tooLong = submit(List.of("a", "x".repeat(MAX_TOKENS - 1)));
        CompletableFuture<Outcome> notANumber = submit(List.of("NaN", HALF, HALF));
        CompletableFuture<Outcome> longest = submit(List.of("x".repeat(MAX_TOKENS - 2)));
        engine.launch();

        assertThat(problem(tooLong).kind()).isEqualTo(Problem.Kind.CONTEXT_LENGTH_EXCEEDED);
        assertThat(problem(tooLong).field()).isEqualTo("texts[1]");
        assertThat(problem(notANumber)).matches(ComputeFaults::matches);
        assertThat(longest.join()).isInstanceOf(EncoderEngine.Encoded.class);
    }

    @Test
    void aFullOrClosedEngineFailsJobsSoThatTheyAreRetried() {
        List<CompletableFuture<Outcome>> waiting =
                IntStream.range(0, EncoderEngine.MAX_JOBS)
                        .mapToObj(_ -> submit(List.of(HALF)))
                        .toList();
        assertThat(problem(submit(List.of("a"))).kind()).isEqualTo(Problem.Kind.OVERLOADED);
        generating.set(true);
        engine.launch();
        time.awaitSleepers(1);

        engine.close();

        assertThat(problem(waiting.getLast()).kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(problem(submit(List.of("a"))).kind()).isEqualTo(Problem.Kind.WORKER_LOST);
    }

    @Test
    void pairsHaveTheirModelsSeparatorsAlsoWhenTruncated() {
        EncoderTokenizer bert = new EncoderTokenizer(new Characters(), 10, false, false, null);
        EncoderTokenizer roberta = new EncoderTokenizer(new Characters(), 10, true, false, null);

        Input pair = bert.input(bert.prefix("q", false), "doc", false);

        assertThat(text(pair)).isEqualTo("<q>doc>");
        assertThat(pair.secondSegment()).isEqualTo(3);
        assertThat(text(roberta.input(roberta.prefix("q", false), "doc", false)))
                .isEqualTo("<q>>doc>");
        assertThat(text(bert.input(bert.prefix("question", true), "document", true)))
                .isEqualTo("<que>docu>");
    }
}
