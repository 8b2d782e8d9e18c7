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

/** Tests a tunnel between two fake ends, with a manual clock and scheduler. */
class TunnelTest {
    private final FakeContext context = new FakeContext();
    private final FakeEnd caller = new FakeEnd();
    private final FakeEnd worker = new FakeEnd();
    private final Tunnel tunnel = new Tunnel("w", RelayBudget.Kind.TOKENS, caller, context);

    private static final class FakeContext implements Tunnel.Context {
        final Queue<Runnable> scheduled = new ArrayDeque<>();
        long nanos;
        long delayNanos;
        long bytes;
        int closedTunnels;

        @Override
        public long nanoTime() {
            return nanos;
        }

        @Override
        public long onBytes(Tunnel source, int count) {
            bytes += count;
            return delayNanos;
        }

        @Override
        public void schedule(Runnable task, long delay) {
            scheduled.add(task);
        }

        @Override
        public void onClosed(Tunnel source) {
            closedTunnels++;
        }
    }

    private static final class FakeEnd implements TunnelEnd {
        final List<ByteString> sent = new ArrayList<>();
        boolean ready = true;
        int requested;
        int closed;
        @Nullable Problem closeReason;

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
            requested++;
        }

        @Override
        public void close(@Nullable Problem reason) {
            closed++;
            closeReason = reason;
        }
    }

    private static ByteString bytes(int count) {
        return ByteString.copyFrom(new byte[count]);
    }

    @Test
    void nothingIsRequestedBeforeTheWorkerAccepts() {
        assertThat(caller.requested).isZero();

        assertThat(tunnel.accept(worker)).isTrue();
        assertThat(caller.requested).isEqualTo(1);
        assertThat(worker.requested).isEqualTo(1);
        assertThat(tunnel.accept(new FakeEnd())).as("once only").isFalse();
    }

    @Test
    void chunksPassBothWaysAndAreCounted() {
        tunnel.accept(worker);

        tunnel.onChunk(caller, bytes(10));
        tunnel.onChunk(worker, bytes(20));
        tunnel.onChunk(worker, bytes(30));

        assertThat(worker.sent).containsExactly(bytes(10));
        assertThat(caller.sent).containsExactly(bytes(20), bytes(30));
        assertThat(context.bytes).isEqualTo(60);
        assertThat(worker.requested).isEqualTo(3);
    }

    @Test
    void backpressureAffectsOnlyOneDirection() {
        tunnel.accept(worker);
        worker.ready = false;

        tunnel.onChunk(caller, bytes(1));
        tunnel.onChunk(worker, bytes(1));
        assertThat(caller.requested)
                .as("no second chunk is requested from the caller")
                .isEqualTo(1);
        assertThat(worker.requested).isEqualTo(2);

        worker.ready = true;
        tunnel.onReady(worker);
        tunnel.onReady(worker);
        assertThat(caller.requested).as("one request despite repeated onReady calls").isEqualTo(2);
    }

    @Test
    void aboveTheRateTheNextChunkWaits() {
        tunnel.accept(worker);
        context.delayNanos = 5;

        tunnel.onChunk(caller, bytes(1));
        tunnel.onReady(worker);
        assertThat(caller.requested).isEqualTo(1);

        context.scheduled.remove().run();
        assertThat(caller.requested).isEqualTo(2);
    }

    @Test
    void anUnrequestedChunkClosesTheTunnel() {
        tunnel.accept(worker);
        worker.ready = false;
        tunnel.onChunk(caller, bytes(1));
        tunnel.onChunk(caller, bytes(1));

        assertThat(worker.sent).hasSize(1);
        assertClosedWith("before it was requested");
    }

    @Test
    void anOversizedChunkClosesTheTunnel() {
        tunnel.accept(worker);
        tunnel.onChunk(caller, bytes(Limits.MAX_RELAY_CHUNK_BYTES + 1));

        assertThat(worker.sent).isEmpty();
        assertClosedWith("65537 bytes");
    }

    @Test
    void anEmptyChunkClosesTheTunnel() {
        tunnel.accept(worker);
        tunnel.onChunk(worker, ByteString.EMPTY);

        assertClosedWith("0 bytes");
    }

    private void assertClosedWith(String message) {
        for (FakeEnd end : List.of(caller, worker)) {
            assertThat(end.closed).isEqualTo(1);
            assertThat(end.closeReason).isNotNull();
            assertThat(String.valueOf(end.closeReason)).contains(message);
        }
        assertThat(context.closedTunnels).isEqualTo(1);
    }

    @Test
    void closeNotifiesBothEndsOnceAndStopsForwarding() {
        tunnel.accept(worker);
        tunnel.close(null);
        tunnel.close(Problem.of(Problem.Kind.WORKER_LOST, "again"));
        tunnel.onChunk(caller, bytes(1));

        assertThat(caller.closed).isEqualTo(1);
        assertThat(worker.closed).isEqualTo(1);
        assertThat(worker.closeReason).isNull();
        assertThat(worker.sent).isEmpty();
        assertThat(context.closedTunnels).isEqualTo(1);
    }

    @Test
    void aClosedTunnelCannotBeAccepted() {
        tunnel.close(null);

        assertThat(tunnel.accept(worker)).isFalse();
        assertThat(worker.requested).isZero();
    }

    @Test
    void idleTimeCountsFromTheLastChunk() {
        tunnel.accept(worker);
        context.nanos = 50;
        tunnel.onChunk(caller, bytes(1));

        assertThat(tunnel.isIdleSince(50)).isFalse();
        assertThat(tunnel.isIdleSince(51)).isTrue();
    }
}
