package coop.sahkar.proto;

import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.List;

/** Formats sizes for people, in the binary units that options such as {@code --memory 4G} use. */
@Internal
public final class ByteSizes {
    private static final List<String> UNITS = List.of("KiB", "MiB", "GiB", "TiB", "PiB", "EiB");
    private static final BigDecimal STEP = BigDecimal.valueOf(1024);

    private ByteSizes() {}

    /** For example {@code 512 B} or {@code 4.0 MiB}. */
    public static String format(long bytes) {
        return format(bytes, RoundingMode.HALF_UP);
    }

    /** Formats a requirement: rounded up, so that providing the displayed amount is enough. */
    public static String formatRoundedUp(long bytes) {
        return format(bytes, RoundingMode.CEILING);
    }

    private static String format(long bytes, RoundingMode rounding) {
        BigDecimal value = BigDecimal.valueOf(bytes);
        String unit = "B";
        for (int i = 0; value.abs().compareTo(STEP) >= 0; i++) {
            value = BigDecimal.valueOf(bytes).divide(STEP.pow(i + 1), 1, rounding);
            unit = UNITS.get(i);
        }
        return value.toPlainString() + " " + unit;
    }
}
