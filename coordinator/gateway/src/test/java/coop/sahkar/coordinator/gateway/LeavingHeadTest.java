package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadLeaving;
import coop.sahkar.proto.v1.RunRequest;
import io.grpc.Status;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The handover from a leaving head to a successor that first runs as a standby. */
class LeavingHeadTest {
    private static final String PROMPT = "p".repeat(130);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ScriptedHead leaving = fixture.head("a", (_, call) -> call.started());
    private final ScriptedHead successor =
            fixture.head(
                    "b",
                    (request, call) -> {
                        call.started();
                        call.token(request.getCommittedCount(), "from b");
                        call.finished(
                                FinishReason.FINISH_REASON_STOP, request.getCommittedCount() + 1);
                    });

    @BeforeEach
    void enablePrefixCache() {
        fixture.pool.sessionCacheMillis = 3_600_000;
    }

    @Test
    void theLeavingHeadGeneratesUntilItsSuccessorHasCaughtUp() {
        Caller.Streaming stream = startTurnAndLeave();
        awaitRounds(1);
        generate(stream, 1, 7);
        fixture.jump(5_000);
        assertThat(successor.standbyRequests).hasSize(1);

        finishRound(0);
        awaitRounds(2);
        generate(stream, 7, 9);
        assertThat(successor.requests).isEmpty();
        finishRound(1);
        fixture.advanceUntil(0, () -> !successor.requests.isEmpty());

        assertThat(successor.standbyRequests)
                .extracting(RunRequest::getCommittedCount)
                .containsExactly(1, 7);
        assertThat(successor.requests.getFirst().getCommittedCount()).isEqualTo(9);
        assertThat(stream.allLines()).anyMatch(line -> line.contains("from b"));
        assertThat(epochs()).isSorted().doesNotHaveDuplicates();
    }

    @Test
    void aSuccessorThatGetsNoCloserTakesOver() {
        Caller.Streaming stream = startTurnAndLeave();
        awaitRounds(1);
        generate(stream, 1, 7);
        finishRound(0);
        awaitRounds(2);
        generate(stream, 7, 13);
        finishRound(1);
        fixture.advanceUntil(0, () -> !successor.requests.isEmpty());
        assertThat(stream.allLines()).anyMatch(line -> line.contains("from b"));
        assertThat(successor.standbyRequests).hasSize(2);
    }

    @Test
    void aStandbyOutlastsATurnAndGetsTheFirstTurnAfterItHasCaughtUp() {
        Caller.Streaming first = startTurnAndLeave();
        awaitRounds(1);
        endTurn(first);

        Caller.Streaming second = startTurn(PROMPT + "q".repeat(130));
        assertThat(fixture.pool.preferredWorkers).containsExactly("a");
        endTurn(second);
        assertThat(successor.standbyCalls.getFirst().cancelled.getCount()).isOne();

        finishRound(0);
        await().until(() -> successor.standbyRequests.size() == 2);
        assertThat(successor.standbyRequests.getLast().getRequest().getPrompt()).endsWith("q");
        int released = fixture.pool.released.size();
        finishRound(1);
        await().until(() -> fixture.pool.released.size() > released);

        Caller.Streaming third = startTurn(PROMPT + "q".repeat(260));
        assertThat(fixture.pool.preferredWorkers).containsExactly("b");
        assertThat(epochs()).hasSize(5).isSorted().doesNotHaveDuplicates();
        fixture.pool.remove("b");
        endTurn(third);
    }

    @Test
    void aSuccessorWhoseRoundsKeepFailingTakesOverUnprepared() {
        Caller.Streaming stream = startTurnAndLeave();
        for (int round = 0; round < 3; round++) {
            awaitRounds(round + 1);
            successor.standbyCalls.get(round).out.onError(Status.INTERNAL.asRuntimeException());
        }
        fixture.advanceUntil(0, () -> !successor.requests.isEmpty());
        assertThat(stream.allLines()).anyMatch(line -> line.contains("from b"));
        assertThat(successor.standbyRequests).hasSize(3);
    }

    private Caller.Streaming startTurn(String prompt) {
        int calls = leaving.calls.size();
        String body =
                "{\"model\":\"%s\",\"prompt\":\"%s\",\"stream\":true,\"max_tokens\":20}"
                        .formatted(ScriptedPool.NAME, prompt);
        Caller.Streaming stream =
                fixture.caller.stream(fixture.caller.postRequest("/v1/completions", body));
        await().until(() -> leaving.calls.size() > calls && leaving.calls.getLast().hasStarted);
        generate(stream, 0, 1);
        return stream;
    }

    private Caller.Streaming startTurnAndLeave() {
        Caller.Streaming stream = startTurn(PROMPT);
        leaving.calls
                .getLast()
                .out
                .onNext(
                        GenerationEvent.newBuilder()
                                .setLeaving(HeadLeaving.getDefaultInstance())
                                .build());
        return stream;
    }

    private void endTurn(Caller.Streaming stream) {
        leaving.calls.getLast().finished(FinishReason.FINISH_REASON_STOP, 1);
        assertThat(stream.allLines()).contains("data: [DONE]");
    }

    /** Lets the leaving head generate these tokens, and waits until the client has them. */
    private void generate(Caller.Streaming stream, int from, int to) {
        for (int index = from; index < to; index++) {
            leaving.calls.getLast().token(index, "from a");
        }
        await().until(() -> stream.count("from a") == to);
    }

    private void awaitRounds(int count) {
        fixture.advanceUntil(0, () -> successor.standbyRequests.size() == count);
    }

    private void finishRound(int index) {
        successor.standbyCalls.get(index).finished(FinishReason.FINISH_REASON_STOP, 0);
    }

    /** The epochs after which the session's tickets were issued, in order. */
    private List<Integer> epochs() {
        return fixture.pool.selections.stream()
                .filter(selection -> selection.positions() <= ScriptedPool.CONTEXT_LENGTH)
                .map(ScriptedPool.Selection::epoch)
                .toList();
    }
}
