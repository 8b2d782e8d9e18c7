package coop.sahkar.deploy.lab.crowd;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.proto.time.Time;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Waits for the pool to reach a state. */
final class Polling {
    private static final int INTERVAL_MILLIS = 100;
    private static final int TIMEOUT_MINUTES = 10;

    private Polling() {}

    static void until(String what, BooleanSupplier condition) throws InterruptedException {
        Time time = Time.system();
        long deadline = time.monotonicMillis() + TimeUnit.MINUTES.toMillis(TIMEOUT_MINUTES);
        while (!condition.getAsBoolean()) {
            if (time.monotonicMillis() > deadline) {
                throw new BenchException(
                        "Waited %d minutes for %s; use fewer --donors, or an idle machine."
                                .formatted(TIMEOUT_MINUTES, what));
            }
            time.sleep(INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
        }
    }
}
