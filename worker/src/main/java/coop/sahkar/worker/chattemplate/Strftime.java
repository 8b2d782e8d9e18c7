package coop.sahkar.worker.chattemplate;

import java.time.DayOfWeek;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.temporal.IsoFields;
import java.time.temporal.WeekFields;
import java.util.Locale;

/** Formats times like C's {@code strftime} in the default "C" locale. */
final class Strftime {
    private Strftime() {}

    static String format(LocalDateTime time, String format) {
        StringBuilder text = new StringBuilder();
        for (int i = 0; i < format.length(); i++) {
            char c = format.charAt(i);
            if (c != '%' || i + 1 == format.length()) {
                text.append(c);
                continue;
            }
            char field = format.charAt(++i);
            boolean unpadded = field == '-' && i + 1 < format.length();
            String value = field(time, unpadded ? format.charAt(++i) : field);
            boolean padded = unpadded && value.startsWith("0") && value.length() > 1;
            text.append(padded ? value.replaceFirst("^0+(?=.)", "") : value);
        }
        return text.toString();
    }

    private static String field(LocalDateTime time, char field) {
        return switch (field) {
            case 'Y' -> formatWith(time, "yyyy");
            case 'y' -> formatWith(time, "yy");
            case 'm' -> formatWith(time, "MM");
            case 'B' -> formatWith(time, "MMMM");
            case 'b', 'h' -> formatWith(time, "MMM");
            case 'd' -> formatWith(time, "dd");
            case 'k' -> "%2d".formatted(time.getHour());
            case 'l' -> "%2s".formatted(formatWith(time, "h"));
            case 'P' -> formatWith(time, "a").toLowerCase(Locale.ROOT);
            case 'C' -> formatWith(time, "yyyy").substring(0, 2);
            case 'G' -> Integer.toString(time.get(IsoFields.WEEK_BASED_YEAR));
            case 'V' -> "%02d".formatted(time.get(IsoFields.WEEK_OF_WEEK_BASED_YEAR));
            case 'U' -> "%02d".formatted(time.get(WeekFields.of(DayOfWeek.SUNDAY, 7).weekOfYear()));
            case 'W' -> "%02d".formatted(time.get(WeekFields.of(DayOfWeek.MONDAY, 7).weekOfYear()));
            case 's' -> Long.toString(time.toEpochSecond(ZoneOffset.UTC));
            case 'e' -> "%2d".formatted(time.getDayOfMonth());
            case 'A' -> formatWith(time, "EEEE");
            case 'a' -> formatWith(time, "EEE");
            case 'H' -> formatWith(time, "HH");
            case 'I' -> formatWith(time, "hh");
            case 'M' -> formatWith(time, "mm");
            case 'S' -> formatWith(time, "ss");
            case 'f' -> formatWith(time, "SSSSSS");
            case 'p' -> formatWith(time, "a");
            case 'j' -> formatWith(time, "DDD");
            case 'u' -> Integer.toString(time.getDayOfWeek().getValue());
            case 'w' -> Integer.toString(time.getDayOfWeek().getValue() % 7);
            case 'F' -> formatWith(time, "yyyy-MM-dd");
            case 'T', 'X' -> formatWith(time, "HH:mm:ss");
            case 'R' -> formatWith(time, "HH:mm");
            case 'D', 'x' -> formatWith(time, "MM/dd/yy");
            case 'c' ->
                    formatWith(time, "EEE MMM ")
                            + field(time, 'e')
                            + formatWith(time, " HH:mm:ss yyyy");
            case 'z', 'Z' -> "";
            case 'n' -> "\n";
            case 't' -> "\t";
            case '%' -> "%";
            default -> throw TemplateException.failed("strftime_now does not support %%%s", field);
        };
    }

    private static String formatWith(LocalDateTime time, String pattern) {
        return time.format(DateTimeFormatter.ofPattern(pattern, Locale.ENGLISH));
    }
}
