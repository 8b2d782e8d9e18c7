package coop.sahkar.deploy.donor;

import java.lang.management.ManagementFactory;
import java.time.ZoneId;
import java.util.TimeZone;
import java.util.function.Supplier;

/** The machine's present time zone. The JVM reads it only once, and laptops travel. */
public final class LocalZone implements Supplier<ZoneId> {
    private static final String PROPERTY = "user.timezone";

    private final boolean fixed =
            ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
                    .anyMatch(option -> option.startsWith("-D" + PROPERTY + "="));

    @Override
    public ZoneId get() {
        if (!fixed) {
            System.clearProperty(PROPERTY);
            TimeZone.setDefault(null);
        }
        return ZoneId.systemDefault();
    }
}
