package coop.sahkar.worker.ring;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.Fragment;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Joins the fragments of one connection into messages. Its memory grows with the bytes received,
 * never with a claimed size, up to the size of one message. Not thread-safe.
 */
final class FragmentAssembler {
    private record Partial(int totalBytes, ByteString received) {}

    private final Map<Integer, Partial> streams = new HashMap<>();

    /** Returns the message that this fragment completes; null if more must follow. */
    @Nullable ByteString add(Fragment fragment) throws LinkViolation {
        int stream = fragment.getStream();
        int total = fragment.getTotalBytes();
        Partial partial = streams.remove(stream);
        long others = streams.values().stream().mapToLong(Partial::totalBytes).sum();
        if (stream < 0
                || stream >= LinkScheduler.MAX_STREAMS
                || total < 0
                || others + total > Limits.MAX_MESSAGE_BYTES) {
            throw new LinkViolation(
                    "At most %d messages, of %d bytes together, may be sent in fragments at once."
                            .formatted(LinkScheduler.MAX_STREAMS, Limits.MAX_MESSAGE_BYTES));
        }
        ByteString data = fragment.getData();
        ByteString received = partial == null ? data : partial.received.concat(data);
        if (data.isEmpty()
                || received.size() > total
                || (partial != null && partial.totalBytes != total)) {
            throw new LinkViolation("A fragment does not fit the size of its message.");
        }
        if (received.size() == total) {
            return received;
        }
        streams.put(stream, new Partial(total, received));
        return null;
    }
}
