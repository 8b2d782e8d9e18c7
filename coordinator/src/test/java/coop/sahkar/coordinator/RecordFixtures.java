package coop.sahkar.coordinator;

import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.record.MerkleLog;
import java.nio.charset.StandardCharsets;

/** States whose public record is large. */
public final class RecordFixtures {
    private static final int ENTRY_BYTES = 256 * 1024;

    private RecordFixtures() {}

    /** Pads the record to exactly this size. The entries share one array, so they need no heap. */
    public static PoolState withRecordOf(PoolState state, long bytes) {
        MerkleLog record = state.governance().record();
        byte[] entry = posting(ENTRY_BYTES);
        while (bytes - record.bytes() > 2 * ENTRY_BYTES) {
            record = record.append(entry);
        }
        record = record.append(posting(Math.toIntExact(bytes - record.bytes())));
        return new PoolState(
                state.policy(),
                state.workers(),
                state.models(),
                state.placement(),
                state.ticketKeys(),
                state.accounts(),
                state.ledger(),
                state.cluster(),
                state.members(),
                state.assembly(),
                state.governance().withRecord(record),
                state.dashboard(),
                state.recent());
    }

    private static byte[] posting(int bytes) {
        String start = "{\"type\":\"posting\",\"at\":1,\"earned\":{},\"spent\":{}";
        return (start + " ".repeat(bytes - start.length() - 1) + "}")
                .getBytes(StandardCharsets.UTF_8);
    }
}
