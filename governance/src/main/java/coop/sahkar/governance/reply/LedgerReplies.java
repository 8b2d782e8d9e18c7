package coop.sahkar.governance.reply;

import coop.sahkar.proto.record.Checkpoint;
import java.util.List;
import java.util.Optional;

/** The replies about the ledger and the public record. */
public final class LedgerReplies {
    private LedgerReplies() {}

    /** {@code GET /v1/ledger}. */
    public record LedgerPage(
            String object,
            long at,
            long sumMicros,
            long earnedMicros,
            int total,
            List<Balance> data,
            List<Posting> postings) {}

    /** An account's credits; others' turns and priority are empty. */
    public record Balance(
            String account,
            Optional<String> publicName,
            long balanceMicros,
            long earnedMicros,
            long spentMicros,
            Optional<Long> turns,
            Optional<Double> priority,
            int workers) {}

    /** An account's part of a usage batch. */
    public record Posting(
            long at, String coordinator, long batch, long earnedMicros, long spentMicros) {}

    /** {@code GET /v1/record}. */
    public record RecordExcerpt(
            String object,
            int size,
            long bytes,
            Optional<Checkpoint> checkpoint,
            long start,
            long end,
            List<IndexedEntry> data) {}

    /** The exact text of an entry of the record. */
    public record IndexedEntry(long index, String entry) {}
}
