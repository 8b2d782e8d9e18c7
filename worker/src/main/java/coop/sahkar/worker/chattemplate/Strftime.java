package coop.sahkar.worker.chattemplate;

import java.time.DayOfWeek;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.temporal.IsoFields;
import java.time.temporal.WeekFields;
import java.util.Locale;

/** Times as C's {@code strftime} writes them where nobody has set a language. */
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
            case 'Y' -> by(time, "yyyy");
            case 'y' -> by(time, "yy");
            case 'm' -> by(time, "MM");
            case 'B' -> by(time, "MMMM");
            case 'b', 'h' -> by(time, "MMM");
            case 'd' -> by(time, "dd");
            case 'k' -> "%2d".formatted(time.getHour());
            case 'l' -> "%2s".formatted(by(time, "h"));
            case 'P' -> by(time, "a").toLowerCase(Locale.ROOT);
            case 'C' -> by(time, "yyyy").substring(0, 2);
            case 'G' -> Integer.toString(time.get(IsoFields.WEEK_BASED_YEAR));
            case 'V' -> "%02d".formatted(time.get(IsoFields.WEEK_OF_WEEK_BASED_YEAR));
            case 'U' -> "%02d".formatted(time.get(WeekFields.of(DayOfWeek.SUNDAY, 7).weekOfYear()));
            case 'W' -> "%02d".formatted(time.get(WeekFields.of(DayOfWeek.MONDAY, 7).weekOfYear()));
            case 's' -> Long.toString(time.toEpochSecond(ZoneOffset.UTC));
            case 'e' -> "%2d".formatted(time.getDayOfMonth());
            case 'A' -> by(time, "EEEE");
            case 'a' -> by(time, "EEE");
            case 'H' -> by(time, "HH");
            case 'I' -> by(time, "hh");
            case 'M' -> by(time, "mm");
            case 'S' -> by(time, "ss");
            case 'f' -> by(time, "SSSSSS");
            case 'p' -> by(time, "a");
            case 'j' -> by(time, "DDD");
            case 'u' -> Integer.toString(time.getDayOfWeek().getValue());
            case 'w' -> Integer.toString(time.getDayOfWeek().getValue() % 7);
            case 'F' -> by(time, "yyyy-MM-dd");
            case 'T', 'X' -> by(time, "HH:mm:ss");
            case 'R' -> by(time, "HH:mm");
            case 'D', 'x' -> by(time, "MM/dd/yy");
            case 'c' -> by(time, "EEE MMM ") + field(time, 'e') + by(time, " HH:mm:ss yyyy");
            case 'z', 'Z' -> "";
            case 'n' -> "\n";
            case 't' -> "\t";
            case '%' -> "%";
            default -> throw TemplateException.failed("strftime_now does not know %%%s", field);
        };
    }

    private static String by(LocalDateTime time, String pattern) {
        return time.format(DateTimeFormatter.ofPattern(pattern, Locale.ENGLISH));
    }
}
