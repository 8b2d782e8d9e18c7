package coop.sahkar.worker.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.engine.batch.BatchOutput;
import coop.sahkar.worker.engine.batch.BatchResult;
import coop.sahkar.worker.engine.batch.ScheduledBatch;
import coop.sahkar.worker.engine.session.Envelope;
import coop.sahkar.worker.stage.Routes;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage.Close;
import coop.sahkar.worker.stage.StageMessage.Failed;
import coop.sahkar.worker.stage.StageMessage.Frames;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Steps a middle stage by hand through schedule, compute and update. */
class StageCoreTest {
    private static final List<RouteStage> ROUTE = Routes.even(3);
    private static final SealedTicket TICKET =
            Routes.withoutTailKey(Routes.ticket(1, 1, ROUTE, 120));
    private static final SessionId SESSION = TICKET.ticket().session();
    private static final int[] PROMPT = Routes.prompt(2, 3);

    private final RingSimulation ring = new RingSimulation(7).with(ROUTE, 2000, 10);
    private final RingSimulation.Worker middle = ring.worker("w1");

    @BeforeEach
    void runUntilTheMiddleStageHasThePrompt() {
        ring.start(Routes.start(TICKET, 1, PROMPT, 5, new RecordingSink()));
        while (!middle.core.hasWork()) {
            assertThat(ring.step()).isTrue();
        }
        ring.sent.clear();
    }

    @Test
    void aComputedBatchYieldsFramesForTheNextStage() throws StageException {
        ScheduledBatch batch = middle.core.schedule();
        middle.stage.compute(batch.rows());
        BatchOutput output = middle.core.update(batch, new BatchResult.Computed(1_000, 1_000));

        assertThat(output.toPeers()).extracting(Envelope::to).containsExactly(ROUTE.get(2));
        Frames frames = (Frames) output.toPeers().getFirst().message();
        assertThat(frames.frames().getFirst().tokens()).containsExactly(PROMPT);
        assertThat(output.toSelf()).isEmpty();
        assertThat(middle.core.sessions().getFirst().held()).isEqualTo(PROMPT.length);
        assertThat(ring.sent).isEmpty();
    }

    @Test
    void aRejectedBatchYieldsAFailureForTheHeadAndACloseForTheNextStage() {
        ScheduledBatch batch = middle.core.schedule();
        BatchOutput output =
                middle.core.update(
                        batch, new BatchResult.Rejected(new StageException("no memory")));

        assertThat(output.toPeers())
                .extracting(Envelope::to)
                .containsExactly(ROUTE.get(0), ROUTE.get(2));
        Failed failed = (Failed) output.toPeers().getFirst().message();
        assertThat(failed.problem().message()).contains("w1", "no memory");
        assertThat(output.toPeers().getLast().message()).isEqualTo(new Close(SESSION, 1));
        assertThat(middle.core.sessions()).isEmpty();
        assertThat(ring.sent).isEmpty();
    }

    @Test
    void scheduleAndUpdateMustAlternate() {
        ScheduledBatch batch = middle.core.schedule();
        assertThatIllegalStateException().isThrownBy(() -> middle.core.schedule());

        BatchResult result = new BatchResult.Rejected(new StageException("no memory"));
        middle.core.update(batch, result);
        assertThatIllegalStateException().isThrownBy(() -> middle.core.update(batch, result));
    }
}
