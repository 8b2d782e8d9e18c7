package coop.sahkar.worker.head;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.ring.SamplingAdapter;
import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.TokenLogprob;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HeadGenerationTest {
    private static final SealedTicket TICKET = Routes.ticket(1, 1, Routes.even(3), 30);
    private static final int[] PROMPT = Routes.prompt(10, 1);
    private static final int[] NONE = {};
    private static final long STALL_MILLIS = 1000;

    private final RecordingSink sink = new RecordingSink();

    private HeadGeneration generation(int[] committed, int maxTokens, List<String> stops) {
        TextAssembler text = new TextAssembler(new LetterVocabulary(), stops, committed.length);
        GenerationStart start =
                GenerationStartFixture.of(
                        TICKET, Routes.sampling(1), PROMPT, committed, maxTokens, text, sink, 1, 0);
        HeadGeneration generation =
                new HeadGeneration(start, new LetterVocabulary(), STALL_MILLIS, 1, micros(0));
        generation.begin();
        return generation;
    }

    private static long micros(long micros) {
        return TimeUnit.MICROSECONDS.toNanos(micros);
    }

    private static void feedAll(HeadGeneration generation) {
        for (Chunk next = generation.nextChunk(4, 8, 0, micros(0));
                next != null;
                next = generation.nextChunk(4, 8, 0, micros(0))) {
            generation.onProgress(next.firstPosition() + next.tokens().length, 0);
        }
    }

    private static String describe(@Nullable Chunk chunk) {
        return chunk == null
                ? "none"
                : chunk.firstPosition()
                        + "+"
                        + chunk.tokens().length
                        + (chunk.wantToken() ? "?" : "");
    }

    @Test
    void thePromptIsSentInChunksWithAtMostTwoInFlight() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("0+4");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("4+4");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("none");
        generation.onProgress(4, 0);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("8+2?");
        generation.onProgress(8, 0);
        assertThat(sink.prefilled).containsExactly(4, 8);
        onToken(generation, 10, 3, 0);
        assertThat(sink.prefilled).containsExactly(4, 8, 10);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("10+1?");
    }

    @Test
    void aReconnectedClientGetsTheMissedTokensAndGenerationResumes() {
        int[] past = Arrays.copyOf(PROMPT, PROMPT.length + 3);
        past[PROMPT.length] = 1;
        past[PROMPT.length + 1] = 2;
        past[PROMPT.length + 2] = 3;
        int[] received = {1};
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), received.length);
        GenerationStart reconnected =
                GenerationStartFixture.of(
                        TICKET, Routes.sampling(1), PROMPT, received, 9, text, sink, 1, 0);
        HeadGeneration generation =
                new HeadGeneration(
                        reconnected.resumeFrom(new PastTurn(past, List.of())),
                        new LetterVocabulary(),
                        STALL_MILLIS,
                        1,
                        micros(0));
        generation.begin();

        assertThat(sink.tokens).containsExactly(2, 3);
        assertThat(generation.fixedPositions()).isEqualTo(PROMPT.length + 2);
        past[0]++;
        assertThat(reconnected.resumeFrom(new PastTurn(past, List.of()))).isEqualTo(reconnected);
    }

    @Test
    void theNextTurnStartsAfterTheCachedPrefix() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        generation.onCacheHit(9);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("9+1?");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("none");
    }

    @Test
    void aRewindIntoTheCachedPrefixRespectsTheChunkWindow() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        generation.onCacheHit(9);
        generation.nextChunk(4, 8, 0, micros(0));
        generation.rewind(0);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("0+4");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("4+4");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("none");
    }

    @Test
    void aTokenForAnotherPositionIsIgnored() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        feedAll(generation);
        onToken(generation, 11, 3, 0);
        onToken(generation, 9, 3, 0);
        assertThat(sink.tokens).isEmpty();
        onToken(generation, 10, 3, 0);
        onToken(generation, 10, 4, 0);
        generation.flushDeltas();
        assertThat(sink.tokens).containsExactly(3);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlyAReplayReportsTheLogprobsOfItsEnd(boolean margins) {
        List<TokenLogprob> reported = new ArrayList<>();
        RecordingSink logprobs =
                new RecordingSink() {
                    @Override
                    public void onLogprobs(List<TokenLogprob> entries) {
                        reported.addAll(entries);
                    }
                };
        Sampling sampling =
                Sampling.builder()
                        .forced(
                                new Sampling.Forced(
                                        PROMPT.length, margins ? List.of(0) : List.of(), margins))
                        .build();
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), 0);
        GenerationStart start =
                GenerationStartFixture.of(TICKET, sampling, PROMPT, NONE, 5, text, logprobs, 1, 0);
        HeadGeneration generation =
                new HeadGeneration(start, new LetterVocabulary(), STALL_MILLIS, 1, micros(0));
        generation.begin();
        feedAll(generation);
        List<TokenLogprob> end = List.of(new TokenLogprob(0, -20, 8));

        generation.onToken(
                new StageMessage.Token(
                        TICKET.ticket().session(),
                        1,
                        PROMPT.length,
                        0,
                        end,
                        List.of(),
                        0,
                        StageMessage.Draft.NONE,
                        MtpDrafts.NONE),
                0);

        assertThat(generation.isDone()).isTrue();
        assertThat(reported).isEqualTo(margins ? end : List.of());
    }

    @Test
    void theEndOfGenerationCountsAsATokenWithoutText() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        feedAll(generation);
        onToken(generation, 10, 1, micros(300));
        onToken(generation, 11, 0, micros(500));
        assertThat(sink.text.toString()).isEqualTo("A");
        assertThat(sink.end).isEqualTo(GenerationEndFixture.of(false, 10, 2, 300, 200, 0, 0, 0));
        assertThat(generation.isDone()).isTrue();
        assertThat(generation.nextChunk(4, 8, 0, micros(0))).isNull();
    }

    @Test
    void aStopTokenEndsTheGeneration() {
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), 0);
        GenerationStart start =
                GenerationStartFixture.of(
                        TICKET,
                        SamplingAdapter.fromWire(
                                SamplingMessage.newBuilder().addStopTokens(3).build()),
                        PROMPT,
                        NONE,
                        9,
                        text,
                        sink,
                        1,
                        0);
        HeadGeneration generation =
                new HeadGeneration(start, new LetterVocabulary(), STALL_MILLIS, 1, micros(0));
        feedAll(generation);
        onToken(generation, 10, 2, 0);
        onToken(generation, 11, 3, 0);
        assertThat(sink.text.toString()).isEqualTo("B");
        assertThat(sink.end).isNotNull();
        assertThat(sink.end.lengthLimited()).isFalse();
    }

    @Test
    void aStopStringEndsTheGeneration() {
        HeadGeneration generation = generation(NONE, 9, List.of("BC"));
        feedAll(generation);
        onToken(generation, 10, 2, 0);
        assertThat(generation.isDone()).isFalse();
        onToken(generation, 11, 3, 0);
        assertThat(sink.end).isNotNull();
        assertThat(sink.end.lengthLimited()).isFalse();
        assertThat(sink.tokens).containsExactly(2, 3);
    }

    @Test
    void maxTokensEndsTheGenerationByLength() {
        HeadGeneration generation = generation(NONE, 2, List.of());
        feedAll(generation);
        onToken(generation, 10, 2, 0);
        onToken(generation, 11, 3, 0);
        assertThat(sink.end).isNotNull();
        assertThat(sink.end.lengthLimited()).isTrue();
    }

    @Test
    void theTicketsPositionLimitEndsTheGenerationByLength() {
        HeadGeneration generation = generation(NONE, 1000, List.of());
        for (int position = 10; position < 30; position++) {
            assertThat(generation.isDone()).isFalse();
            feedAll(generation);
            onToken(generation, position, 2, 0);
        }
        assertThat(sink.end).isNotNull();
        assertThat(sink.end.lengthLimited()).isTrue();
        assertThat(sink.end.completionTokens()).isEqualTo(20);
    }

    @Test
    void committedTokensCanAlreadyReachMaxTokens() {
        generation(new int[] {5, 6}, 2, List.of());
        assertThat(sink.end).isEqualTo(GenerationEndFixture.of(true, 10, 2, 0, 0, 0, 0, 0));
        assertThat(sink.tokens).isEmpty();
    }

    @Test
    void committedTokensCanAlreadyEndWithEos() {
        generation(new int[] {5, 0}, 9, List.of());
        assertThat(sink.end).isEqualTo(GenerationEndFixture.of(false, 10, 2, 0, 0, 0, 0, 0));
    }

    @Test
    void aRewindFeedsTheTokensOnceMore() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        feedAll(generation);
        onToken(generation, 10, 7, 0);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("10+1?");
        generation.rewind(5);
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("5+4");
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("9+2?");
        onToken(generation, 11, 8, 0);
        generation.flushDeltas();
        assertThat(sink.tokens).containsExactly(7, 8);
    }

    @Test
    void aSilentGenerationSendsAHeartbeatEverySecond() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        feedAll(generation);
        onToken(generation, 10, 7, micros(1000));
        generation.heartbeat(micros(1_000_000));
        assertThat(sink.heartbeats).isEmpty();
        generation.heartbeat(micros(1_001_000));
        generation.heartbeat(micros(2_000_000));
        assertThat(sink.heartbeats).hasSize(1);
        generation.heartbeat(micros(2_001_000));
        assertThat(sink.heartbeats).hasSize(2);
    }

    @Test
    void aStalledGenerationNamesItsRoute() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        generation.failStalled(2400);
        assertThat(sink.problem).isNotNull();
        assertThat(sink.problem.kind()).isEqualTo(Problem.Kind.WORKER_LOST);
        assertThat(sink.problem.message()).contains("w0 → w1 → w2 for 2400 ms");
    }

    @Test
    void aTokenThatTheVocabularyLacksIsTheTailsFault() {
        HeadGeneration generation = generation(NONE, 5, List.of());
        feedAll(generation);
        onToken(generation, 10, 61, 0);
        assertThat(sink.problem).isNotNull();
        assertThat(sink.problem.kind()).isEqualTo(Problem.Kind.PROTOCOL);
        assertThat(sink.culprit).isEqualTo("w2");
    }

    private static void onToken(HeadGeneration generation, int position, int token, long nowNanos) {
        generation.onToken(
                new StageMessage.Token(new SessionId(1, 2), 1, position, token), nowNanos);
    }

    private static StageMessage.Token token(int position, int token) {
        return new StageMessage.Token(TICKET.ticket().session(), 1, position, token);
    }

    /**
     * Creates a generation whose repetitive 20-token prompt is fully fed and whose first token has
     * arrived.
     */
    private HeadGeneration repeating(int maxTokens) {
        int[] prompt = {1, 2, 3, 4, 5, 1, 2, 3, 4, 5, 1, 2, 3, 4, 5, 1, 2, 3, 4, 5};
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), 0);
        GenerationStart start =
                GenerationStartFixture.of(
                        TICKET, Routes.sampling(1), prompt, NONE, maxTokens, text, sink, 1, 0);
        HeadGeneration generation =
                new HeadGeneration(start, new LetterVocabulary(), STALL_MILLIS, 1, micros(0));
        generation.begin();
        assertThat(describe(generation.nextChunk(32, 64, 8, micros(0)))).isEqualTo("0+20?");
        generation.onToken(token(20, 1), micros(10));
        return generation;
    }

    @Test
    void aRetransmissionGetsAsFarAsTheOriginalEvenIfTheWindowHasShrunk() {
        GenerationStart start =
                Routes.start(
                        Routes.ticket(1, 1, Routes.even(3), 40),
                        1,
                        Routes.prompt(30, 1),
                        1,
                        new RecordingSink());
        HeadGeneration generation =
                new HeadGeneration(start, new LetterVocabulary(), STALL_MILLIS, 1, micros(0));
        for (int windowRows : List.of(12, 4)) {
            for (String expected : List.of("0+4", "4+4", "8+4", "none")) {
                assertThat(describe(generation.nextChunk(4, windowRows, 0, micros(0))))
                        .isEqualTo(expected);
            }
            generation.retransmit();
        }
    }

    @Test
    void acceptedDraftTokensAreNotFedAgain() {
        HeadGeneration generation = repeating(10);
        Chunk drafted = generation.nextChunk(32, 64, 3, micros(0));
        assertThat(drafted).isNotNull();
        assertThat(drafted.tokens()).startsWith(1, 2, 3);
        assertThat(drafted.drafts()).isBetween(2, 3);
        generation.onToken(token(21, 2), micros(20));
        generation.onToken(token(22, 9), micros(20));
        // The token at 21 is already in the ring; the one at 22 replaces the rejected draft token.
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("22+1?");
        assertThat(generation.draftsAccepted()).isEqualTo(1);
    }

    @Test
    void noDraftTokensAreSentBeyondMaxTokens() {
        Chunk drafted = repeating(4).nextChunk(32, 64, 8, micros(0));
        assertThat(drafted).isNotNull();
        assertThat(drafted.drafts()).isLessThanOrEqualTo(2); // positions 21, 22; 23 is the last
    }

    @Test
    void afterARewindAllIsFedAgain() {
        HeadGeneration generation = repeating(10);
        assertThat(generation.nextChunk(32, 64, 3, micros(0))).isNotNull();
        generation.rewind(20);
        generation.onToken(token(21, 2), micros(20));
        assertThat(describe(generation.nextChunk(4, 8, 0, micros(0)))).isEqualTo("20+2?");
    }
}
