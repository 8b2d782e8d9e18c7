package coop.sahkar.deploy.cli.support;

import coop.sahkar.governance.SettingParser;
import java.util.OptionalLong;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * An amount of memory.
 *
 * @param bytes positive
 */
public record MemorySize(long bytes) {
    private static final long MAX_BYTES = 1L << 50;

    /**
     * A small number without a unit is a mistake: a user who writes 8 means gigabytes, not bytes.
     */
    private static final String MISSING_UNIT = "[\\d.,]{1,5}";

    /** Converts a size to bytes, and also accepts {@code 0}. */
    public static final class ZeroAllowedConverter implements ITypeConverter<Long> {
        @Override
        public Long convert(String text) {
            return text.strip().equals("0") ? 0 : new Converter().convert(text).bytes();
        }
    }

    /** Parses {@code 8G}, {@code 512M}, {@code 1.5GiB}, {@code 1,5 GB} or plain bytes. */
    public static final class Converter implements ITypeConverter<MemorySize> {
        @Override
        public MemorySize convert(String text) {
            OptionalLong bytes = SettingParser.parseBytes(text);
            if (bytes.isEmpty()) {
                throw new TypeConversionException(
                        "'" + text + "' is not an amount of memory such as 8G or 512M");
            }
            if (bytes.getAsLong() == 0) {
                throw new TypeConversionException(
                        "'" + text + "' is zero; specify an amount such as 8G");
            }
            String number = text.strip();
            if (number.matches(MISSING_UNIT)) {
                throw new TypeConversionException(
                        "'%s' has no unit; write %sG or %sM".formatted(text, number, number));
            }
            if (bytes.getAsLong() > MAX_BYTES) {
                throw new TypeConversionException("'" + text + "' is not between 1 B and 1 PiB");
            }
            return new MemorySize(bytes.getAsLong());
        }
    }
}
