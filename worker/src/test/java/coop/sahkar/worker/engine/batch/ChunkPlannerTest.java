package coop.sahkar.worker.engine.batch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.worker.stage.HopCost;
import coop.sahkar.worker.stage.StageTimes;
import coop.sahkar.worker.stage.StageTimes.Terms;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ChunkPlannerTest {
    private static final long MILLIS = 1_000_000;

    /** A third of SmolLM2-135M on one core. */
    private static final StageTimes CPU =
            new StageTimes(new Terms(3e6, 1.2e6, 3_000), new Terms(3e6, 1.1e6, 600), 64, 192, true);

    private static RouteTimes route(StageTimes times, int stages, int creditRows, int depth) {
        return new RouteTimes(
                Collections.nCopies(stages, new HopCost(times, 0, 0, creditRows, false, 0)),
                depth,
                false);
    }

    private static List<Integer> chunks(RouteTimes route, int rows, double chatNanos) {
        List<Integer> chunks = new ArrayList<>();
        for (int left = rows; left > 0; left -= chunks.getLast()) {
            chunks.add(
                    new ChunkPlanner(
                                    route,
                                    left,
                                    0,
                                    chunks.isEmpty() ? 0 : chunks.getLast(),
                                    chatNanos)
                            .nextRows());
            assertThat(chunks.getLast()).isBetween(1, Math.min(left, route.maxChunkRows()));
        }
        return chunks;
    }

    @Test
    void aLargeModelOnACpuDoesNotKeepNewRequestsWaitingForASmallGain() {
        Terms terms = new Terms(5e8, 5e7, 0);

        assertThat(chunks(route(new StageTimes(terms, terms, 64, 512, true), 1, 512, 0), 8_192, 0))
                .allMatch(chunk -> chunk <= 128);
    }

    @Test
    void aShortPromptIsDividedAmongCpus() {
        assertThat(chunks(route(CPU, 3, 512, 30), 60, 0)).hasSizeGreaterThan(2);
    }

    private static RouteTimes onCores(long... ids) {
        return new RouteTimes(
                LongStream.of(ids).mapToObj(id -> new HopCost(CPU, 0, 0, 512, false, id)).toList(),
                30,
                false);
    }

    @Test
    void stagesThatReportTheSameCoresAddUpAnywhereInTheRoute() {
        double one = CPU.nanos(64, 30);

        assertThat(onCores(0, 0, 0).bottleneckNanos(64)).isEqualTo(one);
        assertThat(onCores(1, 2, 3).bottleneckNanos(64)).isEqualTo(one);
        assertThat(onCores(1, 2, 0, 2).bottleneckNanos(64)).isEqualTo(2 * one);
        assertThat(onCores(1, 2, 1, 2, 1).bottleneckNanos(64)).isCloseTo(3 * one, within(1e-3));
    }

    @Test
    void aPromptAloneHasHalfARoundTripOfChunksToSpare() {
        assertThat(route(CPU, 8, 512, 30).chunksInFlight(64, false)).isBetween(12, 13);
        assertThat(route(CPU, 8, 512, 30).chunksInFlight(64, true)).isBetween(9, 10);
    }

    @Test
    void stagesOnTheSameCoresGainNothingFromSeveralBatches() {
        RouteTimes apart = route(CPU, 3, 512, 30);
        RouteTimes shared = onCores(7, 7, 7);

        assertThat(apart.decodeRows(12)).isEqualTo(4);
        assertThat(shared.decodeRows(12)).isEqualTo(12);
        assertThat(chunks(shared, 60, 0)).containsExactly(60);
        assertThat(shared.chunksInFlight(64, false)).isOne();
    }

    @Test
    void aLongContextOnCpusGetsWholeTilesEvenBesideAChat() {
        for (int rows = 256; rows < 700; rows++) {
            List<Integer> chunks =
                    chunks(route(CPU, 3, 512, 5_000), rows, rows % 2 * 13.0 * MILLIS);

            assertThat(chunks.stream().filter(chunk -> chunk < 64).mapToInt(chunk -> chunk).sum())
                    .as("%s", chunks)
                    .isLessThan(64);
        }
    }

    @Test
    void aSmallModelUsesTheSameKernelsWhateverItHasMeasured() {
        Random random = new Random(1);
        for (int rows = 1; rows < 600; rows++) {
            Terms terms = new Terms(random.nextDouble(1e6), random.nextDouble(5e4), 0);
            int smallest = Math.min(rows, 64);

            assertThat(
                            chunks(
                                    route(new StageTimes(terms, terms, 64, 128, true), 3, 512, 0),
                                    rows,
                                    0))
                    .allMatch(chunk -> chunk >= smallest);
        }
    }

    @ParameterizedTest
    @CsvSource({"4096, 2", "1000, 8", "40, 200", "1, 8000"})
    void uploadsMakeChunksAsWideAsTheQueuesAllow(int creditRows, int count) {
        StageTimes experts =
                new StageTimes(new Terms(1e7, 3e7, 0), new Terms(1.2e9, 3e5, 0), 32, 4096, true);

        assertThat(chunks(route(experts, 2, creditRows, 0), 8_000, 0)).hasSize(count);
    }

    @Test
    void aPauseFollowsABurstAndOutlastsTheGapBetweenTwoTurnsOfAChat() {
        PrefillPacer pacer = new PrefillPacer();
        PrefillPacer.Cycle cycle =
                PrefillPacer.Cycle.of(route(CPU, 3, 512, 5_000), 64, 13.0 * MILLIS);
        for (int chunk = 0; chunk < 3; chunk++) {
            assertThat(pacer.isPaused(0)).isFalse();
            pacer.onChunk(cycle, 0, 0);
        }

        pacer.onChunk(cycle, 0, MILLIS); // of a short prompt
        pacer.onNoneDecoding(700 * MILLIS);
        assertThat(pacer.isPaused(1_000 * MILLIS)).isTrue();
        pacer.onNoneDecoding(1_000 * MILLIS);
        assertThat(pacer.isPaused(1_000 * MILLIS)).isFalse();
    }
}
