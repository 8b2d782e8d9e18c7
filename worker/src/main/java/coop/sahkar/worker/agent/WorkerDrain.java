package coop.sahkar.worker.agent;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.store.ShardKey;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * How a worker leaves. The coordinators, who have been told, place elsewhere what only it serves;
 * so long it serves on as if nothing were. Whatever they want of it no more hands its sessions
 * over. Where they take too long, or none is there, it is handed over all the same.
 */
final class WorkerDrain {
    /** Of the time there is, what is kept for handing over what the pool has not let go of. */
    static final long HANDING_OVER_MILLIS = 10_000;

    private static final long LOOK_MILLIS = 100;

    private final ShardHost host;
    private final BooleanSupplier attached;
    private final Time time;
    private volatile boolean hurried;

    /**
     * @param attached whether any coordinator is there
     */
    WorkerDrain(ShardHost host, BooleanSupplier attached, Time time) {
        this.host = host;
        this.attached = attached;
        this.time = time;
    }

    /**
     * Waits until the last session has gone, but no longer than {@code millis} and not after {@link
     * #hurry}.
     *
     * @param kept hears again and again what is served on until others serve it
     * @return whether all have gone
     */
    boolean take(long millis, Consumer<List<ShardKey>> kept) throws InterruptedException {
        long until = time.monotonicMillis() + millis;
        long patience = until - Math.min(time.stretch(HANDING_OVER_MILLIS), millis / 2);
        host.leave();
        boolean waits = true;
        while (!hurried) {
            long now = time.monotonicMillis();
            if (waits && (now >= patience || !attached.getAsBoolean())) {
                waits = false;
                host.letGo();
            }
            if (host.awaitEmpty(Math.clamp(until - now, 0, LOOK_MILLIS))) {
                return true;
            }
            if (now >= until) {
                return false;
            }
            kept.accept(host.kept());
        }
        return false;
    }

    /**
     * The same without the coordinators: sessions that find no other worker by themselves in this
     * time end. The wait is in real time, so that closing ends even if the clock is paused.
     */
    boolean atOnce(long millis) throws InterruptedException {
        host.leave();
        host.letGo();
        return host.awaitEmpty(hurried ? 0 : millis);
    }

    /** Nobody waits for sessions any more. */
    void hurry() {
        hurried = true;
    }
}
