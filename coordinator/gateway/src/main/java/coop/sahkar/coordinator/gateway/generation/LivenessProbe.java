package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * One liveness probe of a head. The timeout excludes the time that this process needs to write the
 * probe and read the reply, so that an overloaded gateway does not blame the head. {@link
 * #complete} may be called at any time. Thread-safe.
 */
final class LivenessProbe {
    private static final int STREAMS_PER_TIMEOUT = 32;

    private final Consumer<Boolean> onResult;
    private final BooleanSupplier receivedAnything;
    private final Consumer<Runnable> afterPendingIo;
    private final Consumer<Runnable> afterTimeout;
    private final AtomicBoolean done = new AtomicBoolean();

    /**
     * Creates a probe.
     *
     * @param receivedAnything whether anything has arrived from the head since the probe was sent
     * @param afterPendingIo runs a task after this process has handled its pending I/O
     * @param afterTimeout runs a task after the head's timeout
     * @param onResult called once, with true if the head is alive
     */
    LivenessProbe(
            BooleanSupplier receivedAnything,
            Consumer<Runnable> afterPendingIo,
            Consumer<Runnable> afterTimeout,
            Consumer<Boolean> onResult) {
        this.receivedAnything = receivedAnything;
        this.afterPendingIo = afterPendingIo;
        this.afterTimeout = afterTimeout;
        this.onResult = onResult;
    }

    /**
     * Lengthens a timeout at a busy gateway, where a probe also queues in the relay. A false
     * verdict there would add a new connection's handshakes to the load.
     */
    static long timeoutMillis(long idleMillis, int streams) {
        return Math.max(
                idleMillis,
                Math.min(
                        GatewayLimits.HEAD_CONNECT_MILLIS,
                        idleMillis * streams / STREAMS_PER_TIMEOUT));
    }

    /** Starts the timeout for a probe that was submitted but may not be written yet. */
    void start() {
        afterPendingIo.accept(() -> afterTimeout.accept(() -> afterPendingIo.accept(this::decide)));
    }

    private void decide() {
        complete(receivedAnything.getAsBoolean());
    }

    /** Reports the result; only the first call counts. */
    void complete(boolean alive) {
        if (done.compareAndSet(false, true)) {
            onResult.accept(alive);
        }
    }
}
