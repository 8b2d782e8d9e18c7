package coop.sahkar.coordinator.usage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.Ledger.Result;
import coop.sahkar.governance.ledger.LedgerPolicy;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Batching of usage for the Raft log. Usage is never counted twice, whatever the log responds. */
class UsageBufferTest {
    private static final LedgerPolicy POLICY = LedgerPolicy.DEFAULT;
    private final UsageBuffer buffer = new UsageBuffer("c1", 7, _ -> List.of());

    @Test
    void sumsUsagePerAccountAndWorkPerWorker() {
        buffer.record(use("alice", 10, 5));
        buffer.record(use("alice", 0, 1));
        buffer.record(use("bob", 2, 2));
        UsageBatch batch = buffer.nextBatch(41, 99).orElseThrow();
        assertThat(batch.sequence()).isEqualTo(42);
        assertThat(batch.atMillis()).isEqualTo(99);
        assertThat(batch.payers()).containsEntry("alice", new Work(60, 36));
        assertThat(batch.payers()).containsEntry("bob", new Work(12, 12));
        assertThat(batch.workers()).containsEntry("w1", new Work(48, 32));
        assertThat(batch.workers()).containsEntry("w2", new Work(24, 16));
        assertThat(batch.unproven()).isEqualTo(Work.NONE);
    }

    @Test
    void unprovenWorkIsCreditedToNoWorker() {
        buffer.record(new UsageEvent("alice", "m", 6, 2, List.of(), 0, 4));
        UsageBatch batch = buffer.nextBatch(0, 0).orElseThrow();
        assertThat(batch.workers()).isEmpty();
        assertThat(batch.unproven()).isEqualTo(new Work(0, 24));
    }

    @Test
    void theInFlightBatchIsUnchangedUntilItsOutcomeIsKnown() {
        assertThat(buffer.nextBatch(0, 0)).isEmpty();
        buffer.record(use("alice", 0, 1));
        Optional<UsageBatch> first = buffer.nextBatch(0, 10);
        buffer.record(use("alice", 0, 2));
        assertThat(buffer.nextBatch(0, 20)).isEqualTo(first);
        buffer.onBatchDone();
        UsageBatch second = buffer.nextBatch(0, 30).orElseThrow();
        assertThat(second.sequence()).as("the local view of the log is stale").isEqualTo(2);
        assertThat(second.payers()).containsEntry("alice", new Work(0, 12));
    }

    @Test
    void aSequenceConflictRenumbersTheBatch() {
        buffer.record(use("alice", 0, 1));
        UsageBatch first = buffer.nextBatch(0, 0).orElseThrow();
        buffer.onSequenceConflict(5);
        UsageBatch again = buffer.nextBatch(0, 0).orElseThrow();
        assertThat(again).isEqualTo(first.withSequence(6));
        buffer.onSequenceConflict(0);
        assertThat(buffer.nextBatch(0, 0).orElseThrow().sequence()).isEqualTo(7);
    }

    @Test
    void manyAccountsGoInSeveralBatchesThatAllBalance() {
        int events = 3 * UsageBatch.MAX_ENTRIES / 2;
        for (int i = 0; i < events; i++) {
            buffer.record(use("a" + i, 0, 1));
        }
        Ledger ledger = Ledger.EMPTY;
        int batches = 0;
        for (Optional<UsageBatch> next = buffer.nextBatch(0, 1);
                next.isPresent();
                next = buffer.nextBatch(ledger.lastSequence("c1"), 1)) {
            Result result = ledger.post(next.get(), id -> id, POLICY);
            assertThat(result).isInstanceOf(Result.Posted.class);
            ledger = ((Result.Posted) result).next();
            buffer.onBatchDone();
            batches++;
        }
        assertThat(batches).isEqualTo(2);
        assertThat(ledger.sumMicros()).isZero();
        assertThat(ledger.account("w1").earnedMicros()).isEqualTo(events * 4L * 10);
    }

    @Test
    void isBoundedWhileTheLogIsUnavailable() {
        for (int i = 0; i < (UsageBuffer.MAX_PENDING_BATCHES + 1) * UsageBatch.MAX_ENTRIES; i++) {
            buffer.record(use("a" + i, 0, 1));
        }
        assertThat(buffer.droppedEvents()).isPositive();
    }

    /** Acknowledgements are lost, commands arrive late or twice, and the coordinator restarts. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10})
    void everythingCountsOnceOrIsLostWithAProcess(long seed) {
        new Simulation(seed).run();
    }

    /** Simulates an unreliable log, and tracks the bounds of the usage that the ledger may hold. */
    private static final class Simulation {
        private final Random random;
        private Ledger ledger = Ledger.EMPTY;
        private Ledger seen = Ledger.EMPTY;
        private final ArrayDeque<UsageBatch> late = new ArrayDeque<>();
        private UsageBuffer buffer = new UsageBuffer("c1", 0, _ -> List.of());
        private long maxUsed;
        private long minUsed;
        private long unsent;
        private long unknown;

        Simulation(long seed) {
            random = new Random(seed);
        }

        void run() {
            for (int step = 0; step < 2000; step++) {
                switch (random.nextInt(12)) {
                    case 0, 1, 2, 3, 4 -> use();
                    case 5 -> deliverLate();
                    case 6 -> seen = ledger;
                    case 7 -> restart(step);
                    default -> send();
                }
                assertThat(ledger.sumMicros()).isZero();
                assertThat(ledger.account("alice").spentMicros()).isLessThanOrEqualTo(maxUsed);
            }
            seen = ledger;
            for (int i = 0;
                    i < 50 && buffer.nextBatch(seen.lastSequence("c1"), 1).isPresent();
                    i++) {
                onResult(post(buffer.nextBatch(seen.lastSequence("c1"), 1).orElseThrow()));
            }
            unsent = 0;
            assertThat(ledger.account("alice").spentMicros()).isBetween(minUsed, maxUsed);
            assertThat(minUsed).isPositive();
        }

        private void use() {
            long micros = 60;
            buffer.record(UsageBufferTest.use("alice", 0, 1));
            maxUsed += micros;
            minUsed += micros;
            unsent += micros;
        }

        private void send() {
            Optional<UsageBatch> next = buffer.nextBatch(seen.lastSequence("c1"), 1);
            if (next.isEmpty()) {
                return;
            }
            if (unknown == 0) {
                unknown = unsent;
                unsent = 0;
            }
            switch (random.nextInt(5)) {
                case 0 -> late.add(next.get());
                case 1 -> post(next.get());
                case 2 -> {}
                default -> onResult(post(next.get()));
            }
        }

        private void deliverLate() {
            if (!late.isEmpty()) {
                post(random.nextBoolean() ? late.removeFirst() : late.getFirst());
            }
        }

        private Result post(UsageBatch batch) {
            Result result = ledger.post(batch, id -> id, POLICY);
            if (result instanceof Result.Posted(Ledger next)) {
                ledger = next;
            }
            return result;
        }

        private void onResult(Result result) {
            if (result instanceof Result.StaleSequence) {
                buffer.onSequenceConflict(seen.lastSequence("c1"));
            } else {
                buffer.onBatchDone();
                unknown = 0;
            }
        }

        private void restart(int step) {
            if (random.nextInt(4) == 0) {
                minUsed -= unsent + unknown;
                unsent = 0;
                unknown = 0;
                seen = ledger;
                buffer = new UsageBuffer("c1", step + 1, _ -> List.of());
            }
        }
    }

    private static UsageEvent use(String account, long prompt, long completion) {
        List<RouteStage> stages =
                List.of(
                        new RouteStage("w1", "h:1", new Span(0, 4)),
                        new RouteStage("w2", "h:2", new Span(4, 6)));
        return new UsageEvent(account, "m@d", 6, 1, stages, prompt, completion);
    }
}
