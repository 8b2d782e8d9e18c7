package coop.sahkar.worker.ring;

import java.util.ArrayDeque;
import java.util.List;

/**
 * The session close messages recently sent to a peer. A link may break with one in flight, or be
 * down when it is sent, so each is resent on the peer's next link until the peer would have expired
 * the session itself. Duplicates are harmless.
 */
public final class RecentCloses {
    private record SentClose(AddressedMessage close, long sentNanos) {}

    private final ArrayDeque<SentClose> closes = new ArrayDeque<>();

    /** Records a close message. */
    public void add(AddressedMessage close, long nowNanos) {
        expire(nowNanos);
        if (closes.size() == RingOptions.MAX_PENDING_CLOSES) {
            closes.removeFirst();
        }
        closes.addLast(new SentClose(close, nowNanos));
    }

    /** The close messages to resend on a new link, oldest first. */
    public List<AddressedMessage> toResend(long nowNanos) {
        expire(nowNanos);
        return closes.stream().map(SentClose::close).toList();
    }

    private void expire(long nowNanos) {
        closes.removeIf(sent -> nowNanos - sent.sentNanos >= RingOptions.PENDING_CLOSE_TTL_NANOS);
    }
}
