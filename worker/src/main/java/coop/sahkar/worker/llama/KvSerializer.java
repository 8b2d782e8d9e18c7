package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_LONG_UNALIGNED;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntToLongFunction;

/**
 * Copies the keys and values of a context's sequences out and in.
 *
 * <p>llama.cpp leaves out of a sequence's state what lies before its {@link SlidingWindow}. So a
 * longer sequence is saved as one state for each window, each behind its length in bytes. Any other
 * is a single state.
 */
final class KvSerializer {
    private final LlamaAbi abi;
    private final ContextBindings calls;
    private final MemorySegment context;
    private final SlidingWindow window;

    /** The state of the positions from {@code first} to before {@code end}. */
    private record Part(int first, int end, MemorySegment state) {}

    KvSerializer(LlamaLibrary library, MemorySegment context, SlidingWindow window) {
        this.abi = library.abi();
        this.calls = library.contexts();
        this.context = context;
        this.window = window;
    }

    /** What a sequence of so many positions takes when it is saved. */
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

    /** Fills {@code target}, which has that many bytes; false if llama.cpp would not. */
    boolean save(int sequence, int positions, MemorySegment target) {
        if (positions <= window.positions()) {
            return read(sequence, target) == target.byteSize();
        }
        long at = 0;
        for (int first = 0; first < positions; first += window.positions()) {
            MemorySegment rest = target.asSlice(at + Long.BYTES);
            long bytes = withWindow(sequence, first, part -> read(part, rest));
            target.set(JAVA_LONG_UNALIGNED, at, bytes);
            at += Long.BYTES + bytes;
        }
        return at == target.byteSize();
    }

    /** Whether bytes from elsewhere are a saved sequence of so many positions. */
    boolean isSaved(MemorySegment saved, int positions) {
        List<Part> parts = parts(saved, positions);
        return !parts.isEmpty()
                && parts.stream()
                        .allMatch(
                                part -> abi.isState(part.state, part.first, part.end - part.first));
    }

    /** Fills an empty sequence; false if there is no room, and it is empty again. */
    boolean restore(MemorySegment saved, int positions, int sequence) {
        for (Part part : parts(saved, positions)) {
            // Whatever sequence llama.cpp writes a state to, it empties first.
            boolean written = part.first == 0 ? write(part, sequence) : append(part, sequence);
            if (!written) {
                window.truncate(sequence, 0);
                return false;
            }
            window.grown(sequence, part.first, part.end);
        }
        return true;
    }

    /** Empty if the lengths do not add up. */
    private List<Part> parts(MemorySegment saved, int positions) {
        if (positions <= window.positions()) {
            return List.of(new Part(0, positions, saved));
        }
        List<Part> parts = new ArrayList<>();
        MemorySegment rest = saved;
        for (int first = 0; first < positions; first += window.positions()) {
            long room = rest.byteSize() - Long.BYTES;
            long bytes = room > 0 ? rest.get(JAVA_LONG_UNALIGNED, 0) : 0;
            if (bytes < 1 || bytes > room) {
                return List.of();
            }
            int end = Math.min(positions, first + window.positions());
            parts.add(new Part(first, end, rest.asSlice(Long.BYTES, bytes)));
            rest = rest.asSlice(Long.BYTES + bytes);
        }
        return rest.byteSize() == 0 ? parts : List.of();
    }

    /** Hands {@code use} a sequence that holds only the window which begins at {@code first}. */
    private long withWindow(int sequence, int first, IntToLongFunction use) {
        abi.copy(context, sequence, window.scratch(), first, first + window.positions());
        long result = use.applyAsLong(window.scratch());
        abi.truncate(context, window.scratch(), 0);
        return result;
    }

    private long read(int sequence, MemorySegment target) {
        long bytes = calls.readState(context, target, sequence);
        abi.forgetSequence(target);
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
