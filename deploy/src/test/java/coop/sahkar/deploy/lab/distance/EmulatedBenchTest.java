package coop.sahkar.deploy.lab.distance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.deploy.server.network.LinkConditions;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.draft.Candidate;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The emulation is deterministic, so its speeds are counts. */
@SystemStage
class EmulatedBenchTest {
    private static final EmulatedRing.Costs GPU = new EmulatedRing.Costs(17.5, 0.15, 5);
    private static final EmulatedRing.Costs CPU = new EmulatedRing.Costs(16, 14, 12);
    private static final int PROMPT = 30;
    private static final double[] PROBABILITIES = {0.65, 0.15, 0.06};

    /**
     * A text that never repeats, with a draft model that is right as often as it claims, or never.
     */
    private static List<RecordedText> text(boolean useful) {
        Random random = new Random(1);
        int[] tokens = random.ints(PROMPT + 400, 10, 50_000).toArray();
        List<List<Candidate>> candidates = new ArrayList<>();
        for (int position = PROMPT; position < tokens.length; position++) {
            double luck = random.nextDouble();
            int rank = !useful || luck > 0.86 ? 3 : luck > 0.8 ? 2 : luck > 0.65 ? 1 : 0;
            int first = tokens[position] - rank;
            candidates.add(
                    IntStream.range(0, 3)
                            .mapToObj(i -> new Candidate(first + i, PROBABILITIES[i]))
                            .toList());
        }
        return List.of(new RecordedText(TextKind.PROSE, 0, 1, PROMPT, tokens, candidates));
    }

    private static EmulatedBench bench(int delayMillis, double megabits, EmulatedRing.Costs costs) {
        return new EmulatedBench(
                new EmulatedRing.Setup(
                        2, 2048, new LinkConditions(delayMillis, megabits, 0), costs));
    }

    @Test
    void theTreeBeatsOneFramePerRoundTripAndNarrowsWithTheUplinkAndOnCpus() {
        DistanceRow fast = bench(60, 25, GPU).run(text(true), 1).getFirst();
        DistanceRow slow = bench(60, 5, GPU).run(text(true), 1).getFirst();
        DistanceRow cpu = bench(60, 25, CPU).run(text(true), 1).getFirst();

        assertThat(fast.plain()).isCloseTo(1000 / (120 + 2 * 17.65 + 1.4), within(0.05));
        assertThat(fast.drafted())
                .isGreaterThan(3 * fast.plain())
                .isGreaterThan(1.3 * fast.others().getOrDefault("one frame", Double.NaN));
        assertThat(slow.rowsPerToken()).isLessThan(fast.rowsPerToken() / 2);
        assertThat(cpu.rowsPerToken()).isLessThan(3);
        assertThat(List.of(slow, cpu)).allMatch(row -> row.drafted() > 1.4 * row.plain());
    }

    @ParameterizedTest
    @CsvSource({"60, 25, true", "60, 1, true", "60, 25, false", "20, 0, false", "0, 0, false"})
    void aUselessDraftModelCostsAtMostFivePercent(int delayMillis, double megabits, boolean gpu) {
        DistanceRow row =
                bench(delayMillis, megabits, gpu ? GPU : CPU).run(text(false), 1).getFirst();

        assertThat(row.drafted()).isGreaterThan(0.95 * row.plain());
    }

    @Test
    void multiTokenPredictionReachesItsTargetAtThePublishedAcceptance() {
        EmulatedBench.Mtp mtp = bench(60, 25, GPU).mtp();

        assertThat(mtp.drafted()).isGreaterThan(2.5 * mtp.plain());
    }

    @ParameterizedTest
    @CsvSource({
        "60, true, 0.01",
        "0, true, 0.01",
        "0, false, 0.01",
        "0, false, 0.4",
        "0, false, 0.83"
    })
    void multiTokenPredictionCostsAtMostFivePercentWhereItDoesNotPay(
            int delayMillis, boolean gpu, double acceptance) {
        EmulatedBench.Mtp mtp = bench(delayMillis, 0, gpu ? GPU : CPU).mtp(acceptance);

        assertThat(mtp.drafted()).isGreaterThan(0.95 * mtp.plain());
    }

    @Test
    void eightBitRowsShortenALongPromptOnASlowUplink() {
        EmulatedBench.FirstToken first = bench(60, 10, GPU).firstToken(2_000);

        assertThat(first.millis()).isLessThan(0.6 * first.f16Millis());
    }
}
