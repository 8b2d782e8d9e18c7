package coop.sahkar.coordinator.log;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.Refusal;
import coop.sahkar.proto.v1.AppliedEntry;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Serializes the result of applying a command, as returned to its proposer. */
public final class OutcomeCodec {
    private OutcomeCodec() {}

    /** Serializes a refusal; null means that the command was accepted. */
    public static byte[] write(@Nullable Refusal refusal) {
        AppliedEntry.Builder entry = AppliedEntry.newBuilder();
        if (refusal != null) {
            entry.setRefusal(RefusalAdapter.write(refusal));
        }
        return entry.build().toByteArray();
    }

    /** Parses a result. Returns the refusal, or null if the command was accepted. */
    public static @Nullable Refusal read(ByteBuffer bytes) {
        try {
            AppliedEntry entry = AppliedEntry.parseFrom(bytes);
            return entry.hasRefusal() ? RefusalAdapter.read(entry.getRefusal()) : null;
        } catch (InvalidProtocolBufferException e) {
            throw new LogFormatException(
                    "a reply from the replicated log is malformed: " + e.getMessage());
        }
    }
}
