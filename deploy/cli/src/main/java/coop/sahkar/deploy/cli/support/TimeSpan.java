package coop.sahkar.deploy.cli.support;

import coop.sahkar.governance.SettingParser;
import java.util.OptionalLong;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * A duration given on the command line.
 *
 * @param millis 0 or more
 */
public record TimeSpan(long millis) {
    /** Parses {@code 30s}, {@code 10m}, {@code 12h}, {@code 7d} or {@code 7 days}. */
    public static final class Converter implements ITypeConverter<TimeSpan> {
        @Override
        public TimeSpan convert(String text) {
            OptionalLong millis = SettingParser.parseMillis(text);
            if (millis.isEmpty()) {
                throw new TypeConversionException(
                        "'" + text + "' is not a duration such as 30s, 10m, 12h or 7d");
            }
            return new TimeSpan(millis.getAsLong());
        }
    }

    /** Parses a duration as whole seconds, rounded up; a plain number means seconds. */
    public static final class Seconds implements ITypeConverter<Integer> {
        @Override
        public Integer convert(String text) {
            return toUnits(text, 1_000);
        }
    }

    /** Parses a duration as whole minutes, rounded up; a plain number means minutes. */
    public static final class Minutes implements ITypeConverter<Integer> {
        @Override
        public Integer convert(String text) {
            return toUnits(text, 60_000);
        }
    }

    private static int toUnits(String text, long unitMillis) {
        OptionalLong number = SettingParser.parseLong(text);
        long count =
                number.isPresent()
                        ? number.getAsLong()
                        : Math.ceilDiv(new Converter().convert(text).millis(), unitMillis);
        return Math.clamp(count, Integer.MIN_VALUE, Integer.MAX_VALUE);
    }
}
