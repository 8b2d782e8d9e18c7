package coop.sahkar.coordinator.relay;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** A tunnel between two ends that do as they are told, at a desk without a clock. */
class TunnelTest {
    private final FakeDesk desk = new FakeDesk();
    private final FakeEnd caller = new FakeEnd();
    private final FakeEnd worker = new FakeEnd();
    private final Tunnel tunnel = new Tunnel("w", caller, desk);

    private static final class FakeDesk implements Tunnel.Context {
        final Queue<Runnable> later = new ArrayDeque<>();
        long nanos;
        long wait;
        long bytes;
        int ended;

        @Override
        public long nanoTime() {
            return nanos;
        }

        @Override
        public long onBytes(Tunnel which, int count) {
            bytes += count;
            return wait;
        }

        @Override
        public void schedule(Runnable task, long delay) {
            later.add(task);
        }

        @Override
        public void onClosed(Tunnel which) {
            ended++;
        }
    }

    private static final class FakeEnd implements TunnelEnd {
        final List<ByteString> sent = new ArrayList<>();
        boolean ready = true;
        int asked;
        int closed;
        @Nullable Problem why;

        @Override
        public void bind(Tunnel joined) {}

        @Override
        public void send(ByteString data) {
            sent.add(data);
        }

        @Override
        public boolean isReady() {
            return ready;
        }

        @Override
        public void requestChunk() {
            asked++;
        }

        @Override
        public void close(@Nullable Problem reason) {
            closed++;
            why = reason;
        }
    }

    private static ByteString bytes(int count) {
        return ByteString.copyFrom(new byte[count]);
    }

    @Test
    void nothingIsAskedForBeforeTheWorkerTakesTheCall() {
        assertThat(caller.asked).isZero();

        assertThat(tunnel.accept(worker)).isTrue();
        assertThat(caller.asked).isEqualTo(1);
        assertThat(worker.asked).isEqualTo(1);
        assertThat(tunnel.accept(new FakeEnd())).as("once only").isFalse();
    }

    @Test
    void piecesPassBothWaysAndAreCounted() {
        tunnel.accept(worker);

        tunnel.onChunk(caller, bytes(10));
        tunnel.onChunk(worker, bytes(20));
        tunnel.onChunk(worker, bytes(30));

        assertThat(worker.sent).containsExactly(bytes(10));
        assertThat(caller.sent).containsExactly(bytes(20), bytes(30));
        assertThat(desk.bytes).isEqualTo(60);
        assertThat(worker.asked).isEqualTo(3);
    }

    @Test
    void aSlowReaderHoldsBackTheWriterAndNobodyElse() {
        tunnel.accept(worker);
        worker.ready = false;

        tunnel.onChunk(caller, bytes(1));
        tunnel.onChunk(worker, bytes(1));
        assertThat(caller.asked).as("no second chunk is requested from the caller").isEqualTo(1);
        assertThat(worker.asked).isEqualTo(2);

        worker.ready = true;
        tunnel.onReady(worker);
        tunnel.onReady(worker);
        assertThat(caller.asked).as("one request despite repeated onReady calls").isEqualTo(2);
    }

    @Test
    void beyondTheRateTheNextPieceWaits() {
        tunnel.accept(worker);
        desk.wait = 5;

        tunnel.onChunk(caller, bytes(1));
        tunnel.onReady(worker);
        assertThat(caller.asked).isEqualTo(1);

        desk.later.remove().run();
        assertThat(caller.asked).isEqualTo(2);
    }

    @Test
    void whoSendsUnaskedOrTooMuchIsCutOff() {
        tunnel.accept(worker);
        worker.ready = false;
        tunnel.onChunk(caller, bytes(1));
        tunnel.onChunk(caller, bytes(1));

        assertThat(worker.sent).hasSize(1);
        assertCutOff("before it was requested");
    }

    @Test
    void anOversizedPieceIsCutOff() {
        tunnel.accept(worker);
        tunnel.onChunk(caller, bytes(Limits.MAX_RELAY_CHUNK_BYTES + 1));

        assertThat(worker.sent).isEmpty();
        assertCutOff("65537 bytes");
    }

    @Test
    void anEmptyPieceIsCutOff() {
        tunnel.accept(worker);
        tunnel.onChunk(worker, ByteString.EMPTY);

        assertCutOff("0 bytes");
    }

    private void assertCutOff(String why) {
        for (FakeEnd end : List.of(caller, worker)) {
            assertThat(end.closed).isEqualTo(1);
            assertThat(end.why).isNotNull();
            assertThat(String.valueOf(end.why)).contains(why);
        }
        assertThat(desk.ended).isEqualTo(1);
    }

    @Test
    void theEndIsToldOnceToBothAndNothingPassesAfterIt() {
        tunnel.accept(worker);
        tunnel.close(null);
        tunnel.close(Problem.of(Problem.Kind.WORKER_LOST, "again"));
        tunnel.onChunk(caller, bytes(1));

        assertThat(caller.closed).isEqualTo(1);
        assertThat(worker.closed).isEqualTo(1);
        assertThat(worker.why).isNull();
        assertThat(worker.sent).isEmpty();
        assertThat(desk.ended).isEqualTo(1);
    }

    @Test
    void aCallThatWasGivenUpIsNotTaken() {
        tunnel.close(null);

        assertThat(tunnel.accept(worker)).isFalse();
        assertThat(worker.asked).isZero();
    }

    @Test
    void idlenessCountsFromTheLastPiece() {
        tunnel.accept(worker);
        desk.nanos = 50;
        tunnel.onChunk(caller, bytes(1));

        assertThat(tunnel.isIdleSince(50)).isFalse();
        assertThat(tunnel.isIdleSince(51)).isTrue();
    }
}
