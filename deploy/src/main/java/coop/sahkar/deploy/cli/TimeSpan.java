package coop.sahkar.deploy.cli;

import coop.sahkar.governance.SettingParser;
import java.util.OptionalLong;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * A span of time.
 *
 * @param millis 0 or more
 */
record TimeSpan(long millis) {
    /** Reads {@code 30s}, {@code 10m}, {@code 12h}, {@code 7d} or {@code 7 days}. */
    static final class Converter implements ITypeConverter<TimeSpan> {
        @Override
        public TimeSpan convert(String text) {
            OptionalLong millis = SettingParser.millis(text);
            if (millis.isEmpty()) {
                throw new TypeConversionException(
                        "'" + text + "' is not a span of time such as 30s, 10m, 12h or 7d");
            }
            return new TimeSpan(millis.getAsLong());
        }
    }

    /** The same as whole seconds, which a plain number is, too. */
    static final class Seconds implements ITypeConverter<Integer> {
        @Override
        public Integer convert(String text) {
            return count(text, 1_000);
        }
    }

    /** The same as whole minutes, which a plain number is, too. */
    static final class Minutes implements ITypeConverter<Integer> {
        @Override
        public Integer convert(String text) {
            return count(text, 60_000);
        }
    }

    private static int count(String text, long unitMillis) {
        OptionalLong number = SettingParser.number(text);
        long count =
                number.isPresent()
                        ? number.getAsLong()
                        : Math.ceilDiv(new Converter().convert(text).millis(), unitMillis);
        return Math.clamp(count, Integer.MIN_VALUE, Integer.MAX_VALUE);
    }
}
