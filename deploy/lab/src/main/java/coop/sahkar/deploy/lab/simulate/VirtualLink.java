package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.ring.LinkScheduler;
import coop.sahkar.worker.ring.LinkScheduler.Piece;
import coop.sahkar.worker.ring.RecentCloses;
import coop.sahkar.worker.ring.RingMessageEncoder;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.ring.SessionRouter.Deliver;
import coop.sahkar.worker.stage.StageMessage;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A simulated one-way connection between two workers. It preserves order. When it breaks, messages
 * in flight are lost and each end is notified after its own delay. An unreliable network also
 * delays or duplicates some messages, as happens when an old connection's messages overlap with
 * those of its successor.
 *
 * <p>At real size, the production {@link LinkScheduler} sends over the worker's {@link
 * VirtualUplink}. It keeps the order only within a session, and messages are neither delayed nor
 * duplicated.
 */
final class VirtualLink {
    /** More queued messages than this at one end violate the invariant that queues are bounded. */
    static final int MAX_QUEUED = 8192;

    /** A link that is silent for this long counts as lost. */
    static final long SILENCE_TIMEOUT_MILLIS = 15_000;

    private static final long CONNECT_TIMEOUT_MILLIS = 5_000;
    private static final long REDELIVERY_MILLIS = 5;
    private static final long MIN_BACKOFF_MILLIS = 200;
    private static final long MAX_BACKOFF_MILLIS = 5_000;
    private static final int JITTER_MILLIS = 3;
    private static final int ACK_BYTES = 100;
    private static final int MAX_DELAY_MILLIS = 400;

    private enum State {
        /** The next message opens a connection. */
        CLOSED,
        /** Messages are delivered. */
        OPEN,
        /** Messages are lost, and neither end has noticed yet. */
        DEAD
    }

    final VirtualWorker from;
    final VirtualWorker to;
    private final VirtualRing ring;
    private final SeededRandom random;
    private final int latencyMillis;
    private final Deque<AddressedMessage> outbox = new ArrayDeque<>();
    private final Deque<AddressedMessage> inbox = new ArrayDeque<>();

    /** The routed parts of one received message that no mailbox has accepted yet. */
    private final Deque<Deliver> undelivered = new ArrayDeque<>();

    /** Null unless the scenario has real sizes. */
    private @Nullable LinkScheduler<AddressedMessage> scheduler;

    private State state = State.CLOSED;
    private int connection;
    private long pacedUntilMillis;
    private long lastArrivalMillis;
    private long notBeforeMillis;
    private boolean redeliveryScheduled;
    private RecentCloses pendingCloses = new RecentCloses();
    private boolean resendScheduled;

    /** Whether the connection was opened only to resend session close messages. */
    private boolean onlyForCloses;

    /** Consecutive connections that delivered nothing. */
    private int failures;

    VirtualLink(VirtualWorker from, VirtualWorker to, VirtualRing ring, SeededRandom random) {
        this.from = from;
        this.to = to;
        this.ring = ring;
        this.random = random;
        this.latencyMillis = (int) random.logUniform(1, 60);
    }

    void send(AddressedMessage message) {
        onlyForCloses = false;
        boolean backingOff = state == State.CLOSED && ring.nowMillis() < notBeforeMillis;
        if (state == State.CLOSED && !backingOff) {
            connect();
        }
        if (message.message() instanceof StageMessage.Close) {
            pendingCloses.add(message, nowNanos());
        }
        if (backingOff) {
            ring.notifyPeerLost(from, to, "the link failed recently");
            scheduleCloseResend();
        } else {
            sendOrQueue(message);
        }
    }

    private void sendOrQueue(AddressedMessage message) {
        if (state == State.OPEN && ring.isCut(from, to)) {
            outbox.addLast(message);
        } else if (state == State.OPEN) {
            transmit(message);
        }
    }

    private long nowNanos() {
        return TimeUnit.MILLISECONDS.toNanos(ring.nowMillis());
    }

    /** Schedules a reconnect if the peer may have missed session close messages. */
    private void scheduleCloseResend() {
        if (resendScheduled || pendingCloses.toResend(nowNanos()).isEmpty()) {
            return;
        }
        resendScheduled = true;
        from.schedule(Math.max(1, notBeforeMillis - ring.nowMillis()), this::reconnectForCloses);
    }

    private void reconnectForCloses() {
        resendScheduled = false;
        if (state == State.CLOSED && !pendingCloses.toResend(nowNanos()).isEmpty()) {
            onlyForCloses = true;
            connect();
        }
    }

    private void connect() {
        connection++;
        state = to.isUp() ? State.OPEN : State.DEAD;
        if (ring.hasRealSize()) {
            scheduler =
                    new LinkScheduler<>(
                            from.uplink.shared(), message -> message, VirtualLink::bytes);
        }
        int attempt = connection;
        if (state == State.DEAD) {
            breakLater(2L * latencyMillis + 1, "the connection was refused");
        } else if (ring.isCut(from, to) || ring.isCut(to, from) || to.isPaused()) {
            ring.after(
                    CONNECT_TIMEOUT_MILLIS,
                    () -> {
                        boolean stillUnreachable =
                                ring.isCut(from, to) || ring.isCut(to, from) || to.isPaused();
                        if (stillUnreachable) {
                            breakIfCurrent(attempt, "the connection attempt timed out");
                        }
                    });
        }
        pendingCloses.toResend(nowNanos()).forEach(this::sendOrQueue);
    }

    private static int bytes(AddressedMessage message) {
        return Math.toIntExact(RingMessageEncoder.queuedBytes(message.message()));
    }

    private void sendPieces(LinkScheduler<AddressedMessage> source) {
        int sentOn = connection;
        for (var next = source.poll(nowNanos()); next != null; next = source.poll(nowNanos())) {
            Piece<AddressedMessage> piece = next;
            ring.at(
                    from.uplink.transmit(piece.length(), nowNanos()),
                    () -> onPiece(source, piece, sentOn));
        }
        long nanos = source.pacingNanos(nowNanos());
        if (nanos > 0 && ring.nowMillis() >= pacedUntilMillis) {
            pacedUntilMillis =
                    ring.nowMillis() + Math.ceilDiv(nanos, TimeUnit.MILLISECONDS.toNanos(1));
            ring.at(
                    pacedUntilMillis,
                    () -> {
                        if (isOpen(sentOn)) {
                            sendPieces(source);
                        }
                    });
        }
    }

    private void onPiece(
            LinkScheduler<AddressedMessage> source, Piece<AddressedMessage> piece, int sentOn) {
        if (piece.wantsAck() && isOpen(sentOn)) {
            long receivedNanos = nowNanos();
            ring.at(
                    to.uplink.transmit(ACK_BYTES, receivedNanos),
                    () -> {
                        if (isOpen(sentOn)) {
                            source.onAck(receivedNanos, nowNanos());
                            sendPieces(source);
                        }
                    });
        }
        if (piece.isLast()) {
            arrive(piece.message(), sentOn);
        }
    }

    private boolean isOpen(int connectionId) {
        return connectionId == connection && isOpen();
    }

    private void transmit(AddressedMessage message) {
        if (scheduler != null) {
            scheduler.add(message, nowNanos());
            sendPieces(scheduler);
            return;
        }
        int sentOn = connection;
        long arrival = ring.nowMillis() + latencyMillis + random.below(JITTER_MILLIS);
        if (ring.shouldReorder(random)) {
            long late = arrival + 1 + random.below(MAX_DELAY_MILLIS);
            ring.at(late, () -> arrive(message, sentOn));
            if (random.happens(0.5)) {
                return;
            }
        }
        lastArrivalMillis = Math.max(arrival, lastArrivalMillis);
        ring.at(lastArrivalMillis, () -> arrive(message, sentOn));
    }

    private void arrive(AddressedMessage message, int sentOn) {
        if (isOpen(sentOn) && to.isUp()) {
            failures = 0;
            inbox.addLast(message);
            deliver();
        }
    }

    /** Delivers the received messages until the receiver's mailbox is full. */
    void deliver() {
        while (to.isUp() && !to.isPaused() && !(undelivered.isEmpty() && inbox.isEmpty())) {
            Deliver next = undelivered.pollFirst();
            if (next == null) {
                undelivered.addAll(to.directory().receive(inbox.removeFirst(), from.id));
            } else if (!next.inbox().offer(next.message())) {
                undelivered.addFirst(next);
                deliverLater();
                return;
            }
        }
    }

    private void clearUnsent() {
        outbox.clear();
        if (scheduler != null) {
            scheduler.clear();
        }
    }

    private void clearReceived() {
        inbox.clear();
        undelivered.clear();
    }

    private void deliverLater() {
        if (!redeliveryScheduled) {
            redeliveryScheduled = true;
            ring.after(
                    REDELIVERY_MILLIS,
                    () -> {
                        redeliveryScheduled = false;
                        deliver();
                    });
        }
    }

    /** Sends the queued messages if the network cut has healed. */
    void onHealed() {
        if (!ring.isCut(from, to) && state == State.OPEN) {
            while (!outbox.isEmpty()) {
                transmit(outbox.removeFirst());
            }
        }
    }

    /** Breaks the link if it is still cut or paused when the silence timeout expires. */
    void startSilenceTimer() {
        if (state != State.CLOSED) {
            int cutOn = connection;
            ring.after(
                    SILENCE_TIMEOUT_MILLIS + random.below(2000),
                    () -> {
                        boolean stillUnreachable =
                                ring.isCut(from, to)
                                        || ring.isCut(to, from)
                                        || from.isPaused()
                                        || to.isPaused();
                        if (stillUnreachable) {
                            breakIfCurrent(cutOn, "nothing was received for 15 s");
                        }
                    });
        }
    }

    /** Marks the link dead; the surviving end notices after the given delay. */
    void onPeerDied(long detectionMillis) {
        clearUnsent();
        clearReceived();
        if (state != State.CLOSED) {
            state = State.DEAD;
            breakLater(detectionMillis, "the connection was closed");
        }
    }

    /** Breaks the connection although both ends are healthy. */
    void reset() {
        breakIfCurrent(connection, "the connection was reset");
    }

    private void breakLater(long millis, String reason) {
        int dead = connection;
        ring.after(millis, () -> breakIfCurrent(dead, reason));
    }

    private void breakIfCurrent(int connectionId, String reason) {
        if (connection != connectionId || state == State.CLOSED) {
            return;
        }
        boolean unused = onlyForCloses && failures > 0;
        state = State.CLOSED;
        connection++;
        long backoffMillis =
                Math.min(MAX_BACKOFF_MILLIS, MIN_BACKOFF_MILLIS << Math.min(failures++, 10));
        notBeforeMillis = ring.nowMillis() + backoffMillis;
        clearUnsent();
        if (random.happens(0.5)) {
            clearReceived(); // otherwise they are in the receiver's buffers and are still read
        }
        scheduleCloseResend();
        if (!unused) {
            ring.notifyPeerLost(from, to, reason);
            ring.notifyPeerLost(to, from, reason);
        }
    }

    /** Clears the state that the sender loses when its process ends. */
    void resetSenderState() {
        pendingCloses = new RecentCloses();
        resendScheduled = false;
        failures = 0;
    }

    boolean isOpen() {
        return state == State.OPEN;
    }

    boolean isCongested() {
        return scheduler != null && scheduler.isCongested(RingOptions.defaults(from.id));
    }

    boolean isDelivering() {
        return scheduler != null && scheduler.isDelivering(nowNanos());
    }

    /** The bytes that the sender holds for this link. */
    long outboundBytes() {
        return scheduler != null ? scheduler.queuedBytes() : 0;
    }

    /** The bytes that the receiver has not read yet, because a mailbox is full. */
    long unreadBytes() {
        return inbox.stream().mapToLong(VirtualLink::bytes).sum();
    }

    int maxQueued() {
        return Math.max(outbox.size(), inbox.size());
    }
}
