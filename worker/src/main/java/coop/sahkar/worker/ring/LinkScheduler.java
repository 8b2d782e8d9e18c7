package coop.sahkar.worker.ring;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SessionId;
import coop.sahkar.worker.stage.HandoverMessage;
import coop.sahkar.worker.stage.StageMessage;
import coop.sahkar.worker.stage.StageMessage.DraftFrame;
import coop.sahkar.worker.stage.StageMessage.DraftFrames;
import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.StageMessage.Frames;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.SequencedMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * Decides what one link sends next. Pure; not thread-safe.
 *
 * <p>Prefill and replayed rows are <em>bulk</em>. They wait in a queue per session, and the
 * sessions take turns to send one piece each, as far as the {@link SendWindow} allows. All other
 * messages overtake them, with two exceptions:
 *
 * <ul>
 *   <li>What travels downstream for one session keeps its order.
 *   <li>No session opens before an earlier one has closed, since it may need that one's KV cells.
 * </ul>
 *
 * <p>The caller calls {@link #poll} until it returns null, after each {@link #add} and each {@link
 * #onAck}, and once more after {@link #pacingNanos}.
 *
 * @param <E> an encoded message
 */
public final class LinkScheduler<E> {
    /** Maximum messages that are partly sent. Together they have at most one message's size. */
    static final int MAX_STREAMS = 8;

    /** A frame that wants a token is a decode step if it has no more committed rows than this. */
    private static final int MAX_DECODE_ROWS = 4;

    /** A larger {@code Open} holds the tokens of a long prompt, and is bulk. */
    private static final int MAX_SMALL_OPEN_BYTES = 16 * 1024;

    /**
     * The bytes {@code [offset, offset + length)} of a message of {@code total} bytes.
     *
     * @param stream tells apart the messages that are partly sent
     * @param wantsAck whether {@link #onAck} must follow when the peer has read it
     */
    public record Piece<E>(
            E message, int stream, int offset, int length, int total, boolean wantsAck) {
        public boolean isWhole() {
            return length == total;
        }

        public boolean isLast() {
            return offset + length == total;
        }
    }

    private final class Entry {
        final AddressedMessage message;
        final boolean bulk;
        final long sequence = nextSequence++;
        final long bytes;
        @Nullable E encoded;
        int stream;
        int offset;

        Entry(AddressedMessage message, boolean bulk) {
            this.message = message;
            this.bulk = bulk;
            this.bytes = RingMessageEncoder.queuedBytes(message.message());
        }

        E encoded() {
            if (encoded == null) {
                encoded = encoder.apply(message);
            }
            return encoded;
        }

        int total() {
            return sizeOf.applyAsInt(encoded());
        }
    }

    private final Uplink uplink;
    private final Function<AddressedMessage, E> encoder;
    private final ToIntFunction<E> sizeOf;

    /** Sent whole, in order, and before anything in {@link #sessions}. */
    private final Queue<Entry> ready = new ArrayDeque<>();

    /** The sessions whose next message must wait, in the order of their turns. */
    private final SequencedMap<SessionId, Queue<Entry>> sessions = new LinkedHashMap<>();

    /** The sequence numbers of the close messages in {@link #sessions}. */
    private final TreeSet<Long> waitingCloses = new TreeSet<>();

    private final BitSet streams = new BitSet();
    private long streamBytes;
    private SendWindow window = new SendWindow();
    private boolean paced = true;
    private long nextSequence;
    private int queuedMessages;
    private long queuedBytes;
    private long socketBytes;

    /** This link's part of {@link Uplink#heldBytes}. */
    private long reportedBytes;

    /**
     * Creates the scheduler of a link to a worker of this release.
     *
     * @param uplink shared by all links of the sender
     * @param encoder called when a message's turn has come
     * @param sizeOf the size of an encoded message on the wire
     */
    public LinkScheduler(
            Uplink uplink, Function<AddressedMessage, E> encoder, ToIntFunction<E> sizeOf) {
        this.uplink = uplink;
        this.encoder = encoder;
        this.sizeOf = sizeOf;
    }

    /** Continues on a new connection, on which partly sent messages start again. */
    void onConnected() {
        paced = true;
        window = new SendWindow();
        streams.clear();
        streamBytes = 0;
        for (Queue<Entry> queue : sessions.values()) {
            queue.element().offset = 0;
            queue.element().encoded = null;
        }
    }

    /** Releases the rest without waiting for acknowledgements, because the link is closing. */
    void stopPacing() {
        paced = false;
    }

    public void add(AddressedMessage addressed, long nowNanos) {
        StageMessage message = addressed.message();
        if (isDecode(message)) {
            uplink.onDecode(nowNanos);
        }
        switch (message) {
            case Frames(List<Frame> frames) -> {
                boolean bulk = frames.stream().anyMatch(LinkScheduler::isBulk);
                if (bulk && fitsOnePiece(message, nowNanos)) {
                    ready.add(track(addressed, true));
                } else {
                    split(addressed, frames, Frame::session, LinkScheduler::isBulk, Frames::new);
                }
            }
            case DraftFrames(List<DraftFrame> frames) ->
                    split(addressed, frames, DraftFrame::session, _ -> false, DraftFrames::new);
            default -> {
                SessionId session = orderedSession(message);
                if (session == null) {
                    ready.add(track(addressed, false));
                } else {
                    boolean large = RingMessageEncoder.queuedBytes(message) > MAX_SMALL_OPEN_BYTES;
                    enqueue(session, track(addressed, large));
                }
            }
        }
        releaseUnblocked();
        reportHeldBytes();
    }

    /** The session with whose frames a message must stay in order; null if it may overtake them. */
    private static @Nullable SessionId orderedSession(StageMessage message) {
        return switch (message) {
            case StageMessage.Open open -> open.ticket().ticket().session();
            case StageMessage.Close close -> close.session();
            case HandoverMessage.StandbyOpen open -> open.ticket().ticket().session();
            case HandoverMessage.StandbyRows rows -> rows.frame().session();
            case StageMessage.CostSurvey survey -> survey.session();
            default -> null;
        };
    }

    private static boolean isBulk(Frame frame) {
        return !frame.wantToken() || frame.tokens().length - frame.drafts() > MAX_DECODE_ROWS;
    }

    private static boolean isDecode(StageMessage message) {
        return message instanceof Frames(List<Frame> frames)
                ? !frames.stream().allMatch(LinkScheduler::isBulk)
                : message instanceof DraftFrames || message instanceof StageMessage.Tokens;
    }

    /** True if splitting a batch would gain nothing, and only cost the receiver a second one. */
    private boolean fitsOnePiece(StageMessage message, long nowNanos) {
        return queuedMessages == 0
                && RingMessageEncoder.queuedBytes(message) <= nextPieceBytes(nowNanos);
    }

    /** Divides a batch into the frames that can go at once, and one message per other session. */
    private <F> void split(
            AddressedMessage batch,
            List<F> frames,
            Function<F, SessionId> sessionOf,
            Predicate<F> isBulk,
            Function<List<F>, StageMessage> pack) {
        List<F> urgent = new ArrayList<>();
        Map<SessionId, List<F>> waiting = new LinkedHashMap<>();
        for (F frame : frames) {
            SessionId session = sessionOf.apply(frame);
            if (isBulk.test(frame)
                    || sessions.containsKey(session)
                    || waiting.containsKey(session)) {
                waiting.computeIfAbsent(session, _ -> new ArrayList<>()).add(frame);
            } else {
                urgent.add(frame);
            }
        }
        Function<List<F>, AddressedMessage> address =
                part -> new AddressedMessage(pack.apply(part), batch.firstBlock());
        if (!urgent.isEmpty()) {
            ready.add(track(address.apply(urgent), false));
        }
        waiting.forEach((session, part) ->
                enqueue(session, track(address.apply(part), part.stream().anyMatch(isBulk))));
    }

    private Entry track(AddressedMessage message, boolean bulk) {
        Entry entry = new Entry(message, bulk);
        queuedMessages++;
        queuedBytes += entry.bytes;
        return entry;
    }

    private void untrack(Entry entry) {
        queuedMessages--;
        queuedBytes -= entry.bytes;
    }

    private void enqueue(SessionId session, Entry entry) {
        sessions.computeIfAbsent(session, _ -> new ArrayDeque<>()).add(entry);
        if (entry.message.message() instanceof StageMessage.Close) {
            waitingCloses.add(entry.sequence);
        }
    }

    private boolean waitsForClose(Entry entry) {
        return entry.message.message() instanceof StageMessage.Open
                && waitingCloses.lower(entry.sequence) != null;
    }

    /** Moves the messages that no longer wait for anything to {@link #ready}. */
    private void releaseUnblocked() {
        int closes;
        do {
            closes = waitingCloses.size();
            for (Queue<Entry> queue : sessions.values()) {
                while (!queue.isEmpty() && !queue.peek().bulk && !waitsForClose(queue.peek())) {
                    waitingCloses.remove(queue.peek().sequence);
                    ready.add(queue.remove());
                }
            }
            sessions.values().removeIf(Queue::isEmpty);
        } while (waitingCloses.size() < closes);
    }

    /** Returns what to send now; null if nothing is queued or the window is full. */
    public @Nullable Piece<E> poll(long nowNanos) {
        Piece<E> piece = next(nowNanos);
        reportHeldBytes();
        return piece;
    }

    private @Nullable Piece<E> next(long nowNanos) {
        Entry first = ready.poll();
        if (first != null) {
            untrack(first);
            return cut(first, first.total(), nowNanos);
        }
        int maxBytes = sessions.isEmpty() ? 0 : nextPieceBytes(nowNanos);
        SessionId session = maxBytes == 0 ? null : nextTurn();
        Queue<Entry> queue = session == null ? null : sessions.remove(session);
        if (queue == null) {
            return null;
        }
        sessions.putLast(session, queue);
        Entry entry = queue.element();
        if (entry.offset == 0) {
            entry.stream = streams.nextClearBit(0);
            streams.set(entry.stream);
            streamBytes += entry.total();
        }
        Piece<E> piece = cut(entry, Math.min(maxBytes, entry.total() - entry.offset), nowNanos);
        if (piece.isLast()) {
            streams.clear(entry.stream);
            streamBytes -= entry.total();
            untrack(queue.remove());
            releaseUnblocked();
        }
        return piece;
    }

    /** Returns how soon to poll again without an acknowledgement; 0 for never. */
    public long pacingNanos(long nowNanos) {
        return paced && !sessions.isEmpty()
                ? window.pacingNanos(uplink.isDecoding(nowNanos), nowNanos)
                : 0;
    }

    private int nextPieceBytes(long nowNanos) {
        if (paced) {
            return window.nextPieceBytes(uplink.isDecoding(nowNanos), nowNanos);
        }
        return window.isFull() ? 0 : Integer.MAX_VALUE;
    }

    /** Once a message has to wait for a stream, no later one starts, so that it cannot starve. */
    private @Nullable SessionId nextTurn() {
        boolean mayStart = streams.cardinality() < MAX_STREAMS;
        for (Map.Entry<SessionId, Queue<Entry>> session : sessions.entrySet()) {
            Entry next = session.getValue().element();
            if (next.offset > 0) {
                return session.getKey();
            }
            if (mayStart && !waitsForClose(next)) {
                if (streams.isEmpty() || streamBytes + next.total() <= Limits.MAX_MESSAGE_BYTES) {
                    return session.getKey();
                }
                mayStart = false;
            }
        }
        return null;
    }

    private Piece<E> cut(Entry entry, int length, long nowNanos) {
        if (entry.bulk) {
            window.onSend(length, nowNanos);
        }
        int offset = entry.offset;
        entry.offset += length;
        return new Piece<>(
                entry.encoded(), entry.stream, offset, length, entry.total(), entry.bulk);
    }

    /**
     * Records the acknowledgement of the oldest piece that wanted one.
     *
     * @param receivedNanos when the peer read it, on the peer's clock
     */
    public void onAck(long receivedNanos, long nowNanos) {
        window.onAck(receivedNanos, nowNanos);
    }

    /** True if bulk is on its way, and the peer keeps acknowledging it. */
    public boolean isDelivering(long nowNanos) {
        return window.isDelivering(nowNanos);
    }

    public int queuedMessages() {
        return queuedMessages;
    }

    /**
     * The memory of the queued messages and of the socket's buffers. A message that is partly sent
     * is also held in encoded form.
     */
    public long queuedBytes() {
        return queuedBytes + streamBytes + socketBytes;
    }

    /** Sets the bytes that have left this queue, and that the kernel has not taken yet. */
    void setSocketBytes(long bytes) {
        socketBytes = bytes;
        reportHeldBytes();
    }

    private void reportHeldBytes() {
        uplink.addHeldBytes(queuedBytes() - reportedBytes);
        reportedBytes = queuedBytes();
    }

    /**
     * True if no more bulk should be added for now. The thresholds leave room for the batches in
     * progress, and never hold up a link that has nothing queued.
     */
    public boolean isCongested(RingOptions options) {
        return queuedMessages > 0
                && (queuedMessages >= options.maxQueuedMessages() / 2
                        || queuedBytes() >= options.maxQueuedBytes() / 4
                        || uplink.heldBytes() >= options.maxQueuedBytes() / 2);
    }

    /** Drops all messages, because the connection has ended. */
    public void clear() {
        ready.clear();
        sessions.clear();
        waitingCloses.clear();
        queuedMessages = 0;
        queuedBytes = 0;
        onConnected();
        setSocketBytes(0);
    }
}
