package coop.sahkar.donor;

import java.lang.management.ManagementFactory;
import java.time.ZoneId;
import java.util.TimeZone;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** The machine's present time zone. The JVM reads it only once, and laptops travel. */
public final class LocalZone implements Supplier<ZoneId> {
    private static final String PROPERTY = "user.timezone";

    /** Finding the zone may take a search of the whole zone database. */
    private static final long REREAD_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final boolean fixed =
            ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                    .anyMatch(option -> option.startsWith("-D" + PROPERTY + "="));

    private long readAtNanos = System.nanoTime();

    @Override
    public ZoneId get() {
        if (!fixed && System.nanoTime() - readAtNanos >= REREAD_NANOS) {
            readAtNanos = System.nanoTime();
            System.clearProperty(PROPERTY);
            TimeZone.setDefault(null);
        }
        return ZoneId.systemDefault();
    }
}
