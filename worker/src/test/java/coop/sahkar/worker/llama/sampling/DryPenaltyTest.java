package coop.sahkar.worker.llama.sampling;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaVocabulary;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.SamplerBindings;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DryPenaltyTest {
    private static final List<String> DEFAULT_BREAKERS = List.of("\n", ":", "\"", "*");

    /** Multiplier 1, base 2 and allowed length 2, with one token per byte. */
    private static Map<Integer, Float> penalties(String text, int window, String... breakers) {
        byte[] bytes = text.getBytes(UTF_8);
        int[] history = IntStream.range(0, bytes.length).map(i -> bytes[i] & 0xFF).toArray();
        Sampling.Dry dry = new Sampling.Dry(1, 2, 2, window, List.of(breakers));
        return new DryPenalty(dry, token -> new byte[] {(byte) token})
                .penaltiesAt(history.length, history);
    }

    @Test
    void thePenaltyGrowsWithTheRepetition() {
        assertThat(penalties("abcdX a", 0)).isEmpty();
        assertThat(penalties("abcdX ab", 0)).isEqualTo(Map.of((int) 'c', 1f));
        assertThat(penalties("abcdX cdY abcd", 0)).isEqualTo(Map.of((int) 'X', 4f, (int) 'Y', 1f));
        assertThat(penalties("abcdX abcd", 8)).isEqualTo(Map.of((int) 'X', 1f));
    }

    @Test
    void aBreakerOfSeveralTokensEndsARepetition() {
        assertThat(penalties("a—bcdX a—bcd", 0)).isEqualTo(Map.of((int) 'X', 32f));
        assertThat(penalties("a—bcdX a—bcd", 0, "—")).isEqualTo(Map.of((int) 'X', 2f));
        assertThat(penalties("bcdX Ann: bcd", 0, "Ann: bc")).isEmpty();
        assertThat(penalties("abc: abc", 0, ":")).isEmpty();
    }

    @Test
    void anEndlessLoopGetsAFinitePenalty() {
        assertThat(penalties("a".repeat(100_000), 0, ":")).isEqualTo(Map.of((int) 'a', 1e30f));
    }

    @Test
    void penaltiesEqualThoseOfLlamaCpp() throws Throwable {
        LlamaLibrary library = TestModels.legacy();
        Random random = new Random(1);
        int penalized = 0;
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0)) {
            LlamaVocabulary vocabulary = model.vocabulary();
            List<int[]> phrases =
                    Stream.of(
                                    " the pool",
                                    " a worker lends memory",
                                    " the worker",
                                    ".\n",
                                    " said: yes",
                                    " a")
                            .map(text -> vocabulary.tokenize(text, false, false))
                            .toList();
            MethodHandle init =
                    library.symbols()
                            .of(
                                    "llama_sampler_init_dry",
                                    ADDRESS,
                                    ADDRESS,
                                    JAVA_INT,
                                    JAVA_FLOAT,
                                    JAVA_FLOAT,
                                    JAVA_INT,
                                    JAVA_INT,
                                    ADDRESS,
                                    JAVA_LONG);
            Reference reference = new Reference(library.samplers(), vocabulary, init, arena);
            for (int round = 0; round < 200; round++) {
                int[] history =
                        random.ints(30, 0, phrases.size())
                                .flatMap(i -> IntStream.of(phrases.get(i)))
                                .toArray();
                int position = 1 + random.nextInt(history.length);
                int window = random.nextBoolean() ? 0 : 1 + random.nextInt(60);
                List<String> breakers = random.nextBoolean() ? DEFAULT_BREAKERS : List.of();
                Sampling.Dry dry =
                        new Sampling.Dry(0.8f, 1.75f, random.nextInt(4), window, breakers);
                Map<Integer, Float> expected = reference.penalties(dry, position, history);
                Map<Integer, Float> actual =
                        new DryPenalty(dry, vocabulary::pieceWithSpecial)
                                .penaltiesAt(position, history);
                assertThat(actual.keySet()).as("round %d", round).isEqualTo(expected.keySet());
                expected.forEach((token, penalty) ->
                        assertThat(actual.get(token)).isCloseTo(penalty, withinPercentage(0.001)));
                penalized += expected.isEmpty() ? 0 : 1;
            }
        }
        assertThat(penalized).as("rounds with a penalty").isGreaterThan(100);
    }

    /** The DRY sampler of llama.cpp b4916. */
    private record Reference(
            SamplerBindings calls, LlamaVocabulary vocabulary, MethodHandle init, Arena arena) {
        private static final int CONTEXT = 1024;
        private static final int TOKEN_FLOATS = 3;

        Map<Integer, Float> penalties(Sampling.Dry dry, int position, int[] history)
                throws Throwable {
            MemorySegment breakers = arena.allocate(ADDRESS, dry.breakers().size());
            for (int i = 0; i < dry.breakers().size(); i++) {
                breakers.setAtIndex(ADDRESS, i, arena.allocateFrom(dry.breakers().get(i)));
            }
            int window = dry.window() == 0 ? CONTEXT : dry.window();
            MemorySegment sampler =
                    (MemorySegment)
                            init.invokeExact(
                                    vocabulary.handle(),
                                    CONTEXT,
                                    dry.multiplier(),
                                    dry.base(),
                                    dry.allowedLength(),
                                    window,
                                    breakers,
                                    (long) dry.breakers().size());
            IntStream.of(history).limit(position).forEach(token -> calls.accept(sampler, token));
            Candidates candidates = new Candidates(vocabulary.size(), arena);
            candidates.fill(
                    arena.allocate(JAVA_FLOAT, vocabulary.size()), Prefilter.NONE, new BitSet());
            calls.apply(sampler, candidates.array());
            calls.free(sampler);
            MemorySegment data =
                    candidates
                            .array()
                            .get(ADDRESS, 0)
                            .reinterpret((long) vocabulary.size() * TOKEN_FLOATS * Float.BYTES);
            Map<Integer, Float> penalties = new HashMap<>();
            for (int token = 0; token < vocabulary.size(); token++) {
                float logit = data.getAtIndex(JAVA_FLOAT, (long) token * TOKEN_FLOATS + 1);
                if (logit != 0) {
                    penalties.put(token, -logit);
                }
            }
            return penalties;
        }
    }
}
