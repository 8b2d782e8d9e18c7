package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerPosting;
import coop.sahkar.proto.v1.LedgerRequest;
import io.grpc.StatusRuntimeException;
import java.nio.charset.StandardCharsets;
import java.util.Iterator;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * Compares the usage posted to the ledger with what the clients received: nothing may be posted
 * twice. A killed coordinator may lose usage that it has not posted yet, so the ledger may hold
 * less than was generated. Not thread-safe.
 */
final class UsageChecker {
    private static final int TIMEOUT_SECONDS = 20;
    private static final int POLL_MILLIS = 250;

    /** Extra wait beyond the posting interval, for batches in flight. */
    private static final int GRACE_MILLIS = 3_000;

    /** Coordinators estimate a prompt as one token per this many bytes, plus one. */
    private static final int PROMPT_BYTES_PER_TOKEN = 4;

    /**
     * The maximum tokens per completion, on a busy machine, that a killed coordinator had counted
     * but not delivered. The coordinator that takes over delivers and counts them again.
     */
    private static final int MAX_IN_FLIGHT_TOKENS = 32;

    private final ClusterPool pool;
    private final Map<String, LedgerPosting> postings = new TreeMap<>();
    private int duplicates;

    UsageChecker(ClusterPool pool) {
        this.pool = pool;
    }

    /**
     * The ledger compared with what the clients received.
     *
     * @param batches the number of postings seen
     * @param duplicates the batches seen with two different contents, plus one if the totals do not
     *     match the batches
     * @param postedMicros the total micro-credits posted
     * @param generatedMicros the price of the received tokens and their prompts
     * @param inFlightMicros the maximum price of in-flight tokens that were counted twice because
     *     of a kill
     * @param intervalMillis how often a coordinator posts usage
     */
    record Comparison(
            int batches,
            int duplicates,
            long postedMicros,
            long generatedMicros,
            long inFlightMicros,
            int intervalMillis) {
        /** True if nothing was posted twice. */
        boolean hasNoDuplicates() {
            return duplicates == 0 && postedMicros <= generatedMicros + inFlightMicros;
        }

        double postedFraction() {
            return generatedMicros == 0 ? 1 : (double) postedMicros / generatedMicros;
        }
    }

    /** Records the postings that the ledger currently retains. */
    void poll() {
        read().ifPresent(this::recordPostings);
    }

    private void recordPostings(LedgerPart ledger) {
        for (LedgerPosting posting : ledger.getPostingsList()) {
            String name = posting.getCoordinator() + "#" + posting.getSequence();
            LedgerPosting before = postings.putIfAbsent(name, posting);
            if (before != null && !before.equals(posting)) {
                duplicates++;
            }
        }
    }

    /**
     * Waits until all counted usage is posted, then compares.
     *
     * @param completions the completions that delivered at least one token
     * @param tokens the tokens delivered
     * @param interrupted an upper bound on the generations that were running during a kill
     */
    Comparison compare(long completions, long tokens, long interrupted)
            throws InterruptedException {
        LedgerPart ledger = awaitSettled();
        recordPostings(ledger);
        long batchTotal = 0;
        for (LedgerPosting posting : postings.values()) {
            batchTotal += posting.getSpentList().stream().mapToLong(LedgerAmount::getMicros).sum();
        }
        long posted = ledger.getHead().getEarnedMicros();
        boolean balanced = batchTotal == posted && ledger.getHead().getSumMicros() == 0;
        int promptTokens =
                1
                        + GenerationLoad.prompt(0).getBytes(StandardCharsets.UTF_8).length
                                / PROMPT_BYTES_PER_TOKEN;
        long tokenPriceMicros = (long) pool.blockCount() * ledger.getHead().getAnswerPriceMicros();
        long generated =
                pool.blockCount()
                                * completions
                                * promptTokens
                                * ledger.getHead().getPromptPriceMicros()
                        + tokens * tokenPriceMicros;
        return new Comparison(
                postings.size(),
                duplicates + (balanced ? 0 : 1),
                posted,
                generated,
                interrupted * MAX_IN_FLIGHT_TOKENS * tokenPriceMicros,
                ledger.getHead().getUsageIntervalMillis());
    }

    /** Returns the ledger after the posting interval and the grace period have passed. */
    private LedgerPart awaitSettled() throws InterruptedException {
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

    private Optional<LedgerPart> read() {
        LedgerRequest request =
                LedgerRequest.newBuilder().setPostings(true).setLatest(true).build();
        for (String id : pool.ids()) {
            try {
                Iterator<LedgerPart> parts =
                        LedgerGrpc.newBlockingStub(pool.channel(id))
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
