package coop.sahkar.coordinator.relay;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import org.jspecify.annotations.Nullable;

/**
 * One connection through the relay, with flow control. A chunk is requested from one end only when
 * the other is ready and the worker's rate limit allows it. So only a few chunks are buffered in
 * each direction, and a slow reader applies backpressure to the writer.
 */
public final class Tunnel {
    /** The clock, scheduler and accounting that the relay provides to a tunnel. */
    interface Context {
        long nanoTime();

        /** Accounts for relayed bytes and returns the nanoseconds to wait before the next chunk. */
        long onBytes(Tunnel tunnel, int bytes);

        void schedule(Runnable task, long nanos);

        void onClosed(Tunnel tunnel);
    }

    /** The flow control state of one direction. */
    private static final class Direction {
        final TunnelEnd from;
        final TunnelEnd to;
        boolean requested;
        boolean throttled;

        Direction(TunnelEnd from, TunnelEnd to) {
            this.from = from;
            this.to = to;
        }

        void requestNext() {
            if (!requested && !throttled && to.isReady()) {
                requested = true;
                from.requestChunk();
            }
        }
    }

    private final String workerId;
    private final RelayBudget.Kind kind;
    private final TunnelEnd caller;
    private final Context context;

    // The fields below are guarded by this.
    private @Nullable TunnelEnd worker;
    private @Nullable Direction toWorker;
    private @Nullable Direction toCaller;
    private boolean closed;
    private long lastActivityNanos;

    Tunnel(String workerId, RelayBudget.Kind kind, TunnelEnd caller, Context context) {
        this.workerId = workerId;
        this.kind = kind;
        this.caller = caller;
        this.context = context;
        this.lastActivityNanos = context.nanoTime();
    }

    RelayBudget.Kind kind() {
        return kind;
    }

    /** Returns the id of the called worker. */
    String workerId() {
        return workerId;
    }

    /**
     * Attaches the worker's end and starts reading from both ends. Returns false if the tunnel is
     * closed or already accepted.
     */
    synchronized boolean accept(TunnelEnd end) {
        if (closed || worker != null) {
            return false;
        }
        worker = end;
        Direction forward = new Direction(caller, end);
        Direction reverse = new Direction(end, caller);
        toWorker = forward;
        toCaller = reverse;
        forward.requestNext();
        reverse.requestNext();
        return true;
    }

    /** Forwards a chunk from one end to the other. */
    public synchronized void onChunk(TunnelEnd from, ByteString data) {
        Direction direction = direction(from);
        if (closed) {
            return;
        }
        if (direction == null || !direction.requested) {
            close(protocolError("sent data before it was requested"));
            return;
        }
        if (data.isEmpty() || data.size() > Limits.MAX_RELAY_CHUNK_BYTES) {
            close(
                    protocolError(
                            "sent a chunk of %d bytes; 1 to %d are allowed"
                                    .formatted(data.size(), Limits.MAX_RELAY_CHUNK_BYTES)));
            return;
        }
        direction.requested = false;
        lastActivityNanos = context.nanoTime();
        direction.to.send(data);
        long wait = context.onBytes(this, data.size());
        if (wait > 0) {
            direction.throttled = true;
            context.schedule(() -> unthrottle(direction), wait);
        } else {
            direction.requestNext();
        }
    }

    private static Problem protocolError(String violation) {
        return Problem.of(
                Problem.Kind.PROTOCOL, "One end of a relayed connection " + violation + ".");
    }

    private synchronized void unthrottle(Direction direction) {
        direction.throttled = false;
        if (!closed) {
            direction.requestNext();
        }
    }

    /** Signals that an end can accept more data. */
    public synchronized void onReady(TunnelEnd end) {
        Direction direction = end.equals(caller) ? toCaller : toWorker;
        if (!closed && direction != null) {
            direction.requestNext();
        }
    }

    private @Nullable Direction direction(TunnelEnd from) {
        return from.equals(caller) ? toWorker : toCaller;
    }

    /**
     * Closes both ends after the data already forwarded.
     *
     * @param error null if one end closed cleanly
     */
    public void close(@Nullable Problem error) {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            caller.close(error);
            if (worker != null) {
                worker.close(error);
            }
        }
        context.onClosed(this);
    }

    synchronized boolean isIdleSince(long nanos) {
        return lastActivityNanos - nanos < 0;
    }
}
