package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.worker.engine.batch.BatchPolicy;
import coop.sahkar.worker.engine.session.GenerationRingTest;
import coop.sahkar.worker.head.GenerationEnd;
import coop.sahkar.worker.stage.EngineLimits;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageMessage.CostSurvey;
import coop.sahkar.worker.stage.StageMessage.Draft;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.DraftsLost;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.ResendRequest;
import coop.sahkar.worker.stage.StageMessage.Tokens;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Draft trees in a ring whose links are slow. The fake model's output depends on every earlier row.
 */
class PipelinedDraftsTest {
    private static final int SEEDS = 150;
    private static final int TOKENS = 44;

    /** Its completion of {@link #PROMPT} has all tokens and repeats nothing. */
    private static final int SEED = 10;

    private static final int[] PROMPT = Routes.prompt(21, 5);
    private static final List<RouteStage> ROUTE = Routes.even(3);

    private static RingSimulation ring(long seed, boolean recurrent) {
        RingSimulation ring = new RingSimulation(seed, EngineLimits.DEFAULT, new BatchPolicy(8, 7));
        ring.distant = true;
        ring.drafting = true;
        ring.recurrent = recurrent;
        return ring;
    }

    private static GenerationEnd generate(RingSimulation ring) {
        RecordingSink sink = new RecordingSink();
        ring.start(
                Routes.start(
                        Routes.ticket(1, 1, ROUTE, PROMPT.length + TOKENS),
                        SEED,
                        PROMPT,
                        TOKENS,
                        sink));
        ring.settle();
        assertThat(sink.tokens).hasSize(TOKENS).isEqualTo(Routes.expected(PROMPT, SEED, TOKENS));
        GenerationRingTest.assertAllFree(ring);
        return Objects.requireNonNull(sink.end);
    }

    private static List<DraftFrame> draftFrames(RingSimulation ring) {
        return ring.sent.stream()
                .flatMap(message ->
                        message instanceof DraftFrames(var frames)
                                ? frames.stream()
                                : Stream.empty())
                .filter(frame -> !frame.drafts().isEmpty())
                .toList();
    }

    private static boolean branches(List<DraftFrame> frames) {
        List<Draft> drafts =
                frames.stream()
                        .flatMap(frame -> frame.drafts().stream())
                        .filter(draft -> draft.parent() != Draft.NONE)
                        .distinct()
                        .toList();
        return drafts.stream().map(Draft::parent).distinct().count() < drafts.size();
    }

    @Test
    void treesBranchAndTheTailSkipsDeadRows() {
        RingSimulation ring = ring(1, false).with(ROUTE, 2000, 32);

        GenerationEnd end = generate(ring);

        assertThat(end.draftsAccepted()).isGreaterThan(TOKENS / 2);
        assertThat(branches(draftFrames(ring))).isTrue();
        assertThat(ring.sent).noneMatch(DraftsLost.class::isInstance);
        assertThat(ring.worker("w2").stage.computedRows())
                .isLessThan(ring.worker("w0").stage.computedRows() * 2 / 3);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRecurrentModelGetsASingleLine(boolean separateCaches) {
        RingSimulation ring = ring(1, true);
        ring.separateCaches = separateCaches;
        ring.with(ROUTE, 2000, separateCaches ? 1 : 32);

        assertThat(generate(ring).draftsAccepted()).isGreaterThan(TOKENS / 4);
        assertThat(branches(draftFrames(ring))).isFalse();
        assertThat(ring.sent).noneMatch(ResendRequest.class::isInstance);
    }

    @Test
    void aRouteWithoutACostSurveyGetsNoDraftTrees() {
        RingSimulation ring = ring(1, false).with(ROUTE, 2000, 32);
        ring.tamper =
                message ->
                        message instanceof CostSurvey survey
                                ? new CostSurvey(
                                        survey.session(),
                                        survey.epoch() + 1,
                                        0,
                                        survey.cost(),
                                        List.of(),
                                        0)
                                : message;

        generate(ring);

        assertThat(ring.sent).noneMatch(DraftFrames.class::isInstance);
    }

    @Test
    void aShortRingGetsNoDraftTrees() {
        RingSimulation ring = ring(1, false).with(ROUTE, 2000, 32);
        ring.distant = false;

        generate(ring);

        assertThat(ring.sent).noneMatch(DraftFrames.class::isInstance);
    }

    @Test
    void aDraftThatIsNotANumberBlamesItsSender() {
        RingSimulation ring = ring(1, false).with(ROUTE, 2000, 32);
        ring.tamper =
                message ->
                        message instanceof DraftFrames(var frames)
                                ? new DraftFrames(
                                        frames.stream().map(PipelinedDraftsTest::withNaN).toList())
                                : message;
        RecordingSink sink = new RecordingSink();

        ring.start(Routes.start(Routes.ticket(1, 1, ROUTE, 200), SEED, PROMPT, TOKENS, sink));
        ring.settle();

        assertThat(ring.sent)
                .anyMatch(message ->
                        message instanceof Failed failed
                                && failed.workerId().equals("w0")
                                && failed.problem().message().contains("NaN"));
    }

    private static DraftFrame withNaN(DraftFrame frame) {
        byte[] ones = new byte[frame.hidden().remaining()];
        Arrays.fill(ones, (byte) -1);
        return new DraftFrame(
                frame.session(),
                frame.epoch(),
                frame.line(),
                frame.base(),
                frame.accepted(),
                frame.drafts(),
                frame.codec(),
                ByteBuffer.wrap(ones));
    }

    /**
     * Sessions start at random, in stages so small that they take sequences and cells from the
     * trees.
     */
    @Test
    @SystemStage
    void lostLateAndDuplicatedMessagesChangeNoToken() {
        long recoveries = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            try {
                recoveries +=
                        runScenario(seed).sent.stream()
                                .filter(DraftsLost.class::isInstance)
                                .count();
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError("seed " + seed, e);
            }
        }
        assertThat(recoveries).isPositive();
    }

    @SeededTest(fixed = 20, campaign = 5_000)
    void anySeedPasses(int seed) {
        runScenario(seed);
    }

    private static RingSimulation runScenario(int seed) {
        Random random = new Random(seed);
        int sessions = 1 + random.nextInt(4);
        int positions = PROMPT.length + TOKENS;
        List<RouteStage> route = Routes.even(1 + random.nextInt(4));
        RingSimulation ring = ring(seed, seed % 4 == 3);
        ring.separateCaches = seed % 8 == 7;
        ring.with(
                route,
                sessions * positions + random.nextInt(30),
                sessions + 1 + random.nextInt(20));
        int faultOneIn = 5 + random.nextInt(60);
        ring.unreliable =
                message ->
                        (message instanceof DraftFrames
                                        || message instanceof CostSurvey
                                        || (message instanceof Tokens(var tokens)
                                                && tokens.stream()
                                                        .allMatch(token ->
                                                                token.draft() != Draft.NONE)))
                                && random.nextInt(faultOneIn) == 0;
        List<RecordingSink> sinks = new ArrayList<>();
        for (int i = 0; i < sessions; i++) {
            sinks.add(new RecordingSink());
            ring.start(
                    Routes.start(
                            Routes.ticket(i, 1, route, positions),
                            seed + i,
                            PROMPT,
                            TOKENS,
                            sinks.getLast()));
            for (int steps = random.nextInt(200); steps > 0 && ring.step(); steps--) {
                // step() does the work
            }
        }
        ring.settle();
        for (int i = 0; i < 100 && !sinks.stream().allMatch(RecordingSink::hasEnded); i++) {
            ring.advance(EngineLimits.DEFAULT.stallMillis() / 4);
        }
        for (int i = 0; i < sessions; i++) {
            assertThat(sinks.get(i).problem).isNull();
            assertThat(sinks.get(i).tokens).isEqualTo(Routes.expected(PROMPT, seed + i, TOKENS));
        }
        GenerationRingTest.assertAllFree(ring);
        return ring;
    }
}
