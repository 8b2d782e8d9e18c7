package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerRequest;
import io.grpc.StatusRuntimeException;
import java.util.Iterator;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Reads the ledger from any coordinator that is up. */
record LedgerReader(ClusterPool pool) {
    private static final int TIMEOUT_SECONDS = 20;
    private static final int POLL_MILLIS = 250;

    /** Extra wait beyond the posting interval, for batches in flight. */
    private static final int GRACE_MILLIS = 3_000;

    /** Returns the ledger after the posting interval and the grace period have passed. */
    LedgerPart awaitSettled() throws InterruptedException {
        long startNanos = System.nanoTime();
        while (true) {
            Optional<LedgerPart> ledger = read();
            long interval = ledger.map(b -> b.getHead().getUsageIntervalMillis()).orElse(0);
            long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos);
            if (ledger.isPresent() && millis > interval + GRACE_MILLIS) {
                return ledger.get();
            }
            if (millis > TimeUnit.SECONDS.toMillis(TIMEOUT_SECONDS) + interval) {
                throw new BenchException("No coordinator returned the ledger.");
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    /** Returns the ledger with its retained postings; empty if no coordinator responds. */
    Optional<LedgerPart> read() {
        LedgerRequest request =
                LedgerRequest.newBuilder().setPostings(true).setLatest(true).build();
        for (String id : pool.ids()) {
            try {
                Iterator<LedgerPart> parts =
                        pool.ledger(id)
                                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                .read(request);
                LedgerPart.Builder ledger = LedgerPart.newBuilder();
                parts.forEachRemaining(ledger::mergeFrom);
                return Optional.of(ledger.build());
            } catch (StatusRuntimeException e) {
                // This coordinator is down; try the next.
            }
        }
        return Optional.empty();
    }
}
