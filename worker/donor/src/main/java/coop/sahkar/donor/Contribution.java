package coop.sahkar.donor;

import coop.sahkar.model.store.disk.WriteBudget;
import java.io.IOException;
import java.nio.file.Path;
import java.time.LocalDate;
import java.time.YearMonth;
import java.util.Map;

/**
 * What a donor has given, by the local calendar.
 *
 * @param day the day that {@code tokensToday} counts; its month is that of {@code trafficBytes}
 */
public record Contribution(
        LocalDate day,
        long tokensToday,
        long tokensInTotal,
        long trafficBytes,
        WriteBudget.Written writtenToday) {
    private static final String FILE = "contribution";

    /** Creates the counts of a day without disk writes. */
    public Contribution(LocalDate day, long tokensToday, long tokensInTotal, long trafficBytes) {
        this(day, tokensToday, tokensInTotal, trafficBytes, WriteBudget.Written.NOTHING);
    }

    /** Reads the saved counts; zero if there are none. */
    static Contribution read(Path folder) throws IOException {
        Map<String, String> values = PropertyFiles.read(folder.resolve(FILE)).orElse(Map.of());
        long epochDay = Math.clamp(PropertyFiles.number(values, "epoch-day"), 0, Integer.MAX_VALUE);
        return new Contribution(
                LocalDate.ofEpochDay(epochDay),
                PropertyFiles.number(values, "tokens-today"),
                PropertyFiles.number(values, "tokens"),
                PropertyFiles.number(values, "traffic-bytes"),
                new WriteBudget.Written(
                        PropertyFiles.number(values, "layer-writes-today"),
                        PropertyFiles.number(values, "cache-writes-today")));
    }

    void write(Path folder) throws IOException {
        PropertyFiles.write(
                folder.resolve(FILE),
                Map.of(
                        "epoch-day",
                        Long.toString(day.toEpochDay()),
                        "tokens-today",
                        Long.toString(tokensToday),
                        "tokens",
                        Long.toString(tokensInTotal),
                        "traffic-bytes",
                        Long.toString(trafficBytes),
                        "layer-writes-today",
                        Long.toString(writtenToday.layerBytes()),
                        "cache-writes-today",
                        Long.toString(writtenToday.cacheBytes())));
    }

    /** Adds tokens and traffic. A clock that is set back does not renew the month's traffic. */
    Contribution plus(LocalDate today, long tokens, long bytes, WriteBudget.Written written) {
        boolean newMonth = YearMonth.from(today).isAfter(YearMonth.from(day));
        return new Contribution(
                today,
                (today.equals(day) ? tokensToday : 0) + tokens,
                tokensInTotal + tokens,
                (newMonth ? 0 : trafficBytes) + bytes,
                written);
    }
}
