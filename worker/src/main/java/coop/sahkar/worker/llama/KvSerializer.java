package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntToLongFunction;

/**
 * Saves and restores the KV of a context's sequences.
 *
 * <p>llama.cpp omits positions before the {@link SlidingWindow} from a sequence's state. A sequence
 * longer than the window is therefore saved as one length-prefixed state per window; any other as a
 * single state.
 */
final class KvSerializer {
    private final LlamaAbi abi;
    private final ContextBindings calls;
    private final MemorySegment context;
    private final SlidingWindow window;

    /** The state of the positions {@code [first, end)}. */
    private record Part(int first, int end, MemorySegment state) {}

    KvSerializer(LlamaLibrary library, MemorySegment context, SlidingWindow window) {
        this.abi = library.abi();
        this.calls = library.contexts();
        this.context = context;
        this.window = window;
    }

    /** The serialized size of a sequence. */
    long bytes(int sequence, int positions) {
        if (positions <= window.positions()) {
            return calls.stateBytes(context, sequence);
        }
        long bytes = 0;
        for (int first = 0; first < positions; first += window.positions()) {
            bytes +=
                    Long.BYTES
                            + withWindow(sequence, first, part -> calls.stateBytes(context, part));
        }
        return bytes;
    }

    /**
     * Serializes a sequence into {@code target}, which must have exactly that size; false on
     * failure.
     */
    boolean save(int sequence, int positions, MemorySegment target) {
        if (positions <= window.positions()) {
            return read(sequence, target) == target.byteSize();
        }
        long offset = 0;
        for (int first = 0; first < positions; first += window.positions()) {
            MemorySegment remaining = target.asSlice(offset + Long.BYTES);
            long bytes = withWindow(sequence, first, part -> read(part, remaining));
            target.set(JAVA_LONG_UNALIGNED, offset, bytes);
            offset += Long.BYTES + bytes;
        }
        return offset == target.byteSize();
    }

    /** Checks that bytes from another worker are a saved sequence with this many positions. */
    boolean isValid(MemorySegment saved, int positions) {
        List<Part> parts = parts(saved, positions);
        return !parts.isEmpty()
                && parts.stream()
                        .allMatch(part ->
                                abi.isValidState(part.state, part.first, part.end - part.first));
    }

    /**
     * Restores into an empty sequence; returns false and leaves it empty if the KV cache is full.
     */
    boolean restore(MemorySegment saved, int positions, int sequence) {
        for (Part part : parts(saved, positions)) {
            // llama.cpp clears a sequence before restoring into it, so later parts go through
            // scratch.
            boolean written = part.first == 0 ? write(part, sequence) : append(part, sequence);
            if (!written) {
                window.truncate(sequence, 0);
                return false;
            }
            window.onGrown(sequence, part.first, part.end);
        }
        return true;
    }

    /** Splits a saved sequence into its parts; empty if the lengths are inconsistent. */
    private List<Part> parts(MemorySegment saved, int positions) {
        if (positions <= window.positions()) {
            return List.of(new Part(0, positions, saved));
        }
        List<Part> parts = new ArrayList<>();
        MemorySegment remaining = saved;
        for (int first = 0; first < positions; first += window.positions()) {
            long available = remaining.byteSize() - Long.BYTES;
            long bytes = available > 0 ? remaining.get(JAVA_LONG_UNALIGNED, 0) : 0;
            if (bytes < 1 || bytes > available) {
                return List.of();
            }
            int end = Math.min(positions, first + window.positions());
            parts.add(new Part(first, end, remaining.asSlice(Long.BYTES, bytes)));
            remaining = remaining.asSlice(Long.BYTES + bytes);
        }
        return remaining.byteSize() == 0 ? parts : List.of();
    }

    /**
     * Calls {@code action} with a scratch sequence that holds only the window starting at {@code
     * first}.
     */
    private long withWindow(int sequence, int first, IntToLongFunction action) {
        abi.copy(context, sequence, window.scratch(), first, first + window.positions());
        long result = action.applyAsLong(window.scratch());
        abi.truncate(context, window.scratch(), 0);
        return result;
    }

    private long read(int sequence, MemorySegment target) {
        long bytes = calls.readState(context, target, sequence);
        abi.clearSequenceId(target);
        return bytes;
    }

    private boolean write(Part part, int sequence) {
        return calls.writeState(context, part.state, sequence) == part.state.byteSize();
    }

    private boolean append(Part part, int sequence) {
        boolean written = write(part, window.scratch());
        abi.copy(context, window.scratch(), sequence, part.first, part.end);
        abi.truncate(context, window.scratch(), 0);
        return written;
    }
}
