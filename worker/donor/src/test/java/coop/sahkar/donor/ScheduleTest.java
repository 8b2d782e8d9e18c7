package coop.sahkar.donor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ScheduleTest {
    private static final ZoneId BERLIN = ZoneId.of("Europe/Berlin");

    private static ZonedDateTime at(String localTime) {
        return LocalDateTime.parse(localTime).atZone(BERLIN);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    22:00-7:00                       | daily 22:00-07:00
                    10pm-7am                         | daily 22:00-07:00
                    10 P.M. to 7 a.m.                | daily 22:00-07:00
                    22.00 – 07.00                    | daily 22:00-07:00
                    22h-7h30                         | daily 22:00-07:30
                    2200-0700                        | daily 22:00-07:00
                    22-7                             | daily 22:00-07:00
                    9-5pm                            | daily 09:00-17:00
                    1-5pm                            | daily 13:00-17:00
                    10-7am                           | daily 22:00-07:00
                    midnight-noon                    | daily 00:00-12:00
                    18:00-24:00                      | daily 18:00-24:00
                    0-6, 12:30pm-2pm                 | daily 00:00-06:00, 12:30-14:00
                    Mon-Fri 22:00-7:00; Sat, Sun     | Mon,Tue,Wed,Thu,Fri 22:00-07:00; Sat,Sun all day
                    weekdays 18-8, weekends all day  | Mon,Tue,Wed,Thu,Fri 18:00-08:00; Sat,Sun all day
                    10pm-7am on Tuesdays and Thurs   | Tue,Thu 22:00-07:00
                    22-7, weekends                   | daily 22:00-07:00; Sat,Sun all day
                    Friday to Monday                 | Mon,Fri,Sat,Sun all day
                    8am-5                            | daily 08:00-17:00
                    8am-11:30                        | daily 08:00-11:30
                    8am-12                           | daily 08:00-12:00
                    10pm-7                           | daily 22:00-07:00
                    10pm-12                          | daily 22:00-00:00
                    1pm-5                            | daily 13:00-17:00
                    8am-17                           | daily 08:00-17:00
                    weekends, 22-7 weekdays          | Sat,Sun all day; Mon,Tue,Wed,Thu,Fri 22:00-07:00
                    22-7 weekdays, 10-18 weekends    | Mon,Tue,Wed,Thu,Fri 22:00-07:00; Sat,Sun 10:00-18:00
                    weekends all day, 22-7 Mon, Tue  | Sat,Sun all day; Mon,Tue 22:00-07:00
                    Mon 18-8, Sat, Sun 10-14         | Mon 18:00-08:00; Sat,Sun 10:00-14:00
                    Mon, 22-7                        | Mon 22:00-07:00
                    10pm-7am and weekends            | daily 22:00-07:00; Sat,Sun all day
                    weekends & 22-7                  | Sat,Sun all day; daily 22:00-07:00
                    22-7, and Sundays                | daily 22:00-07:00; Sun all day
                    22-7 plus all day on weekends    | daily 22:00-07:00; Sat,Sun all day
                    0-6 and 12:30pm-2pm              | daily 00:00-06:00, 12:30-14:00
                    Sat and Sun 10-18                | Sat,Sun 10:00-18:00
                    Wednesday: 1am-3am               | Wed 01:00-03:00
                    """)
    void readsHoursAsPeopleTypeThem(String typed, String meaning) {
        assertThat(Schedule.parse(typed)).hasToString(meaning);
        assertThat(Schedule.parse(meaning)).hasToString(meaning);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                ";",
                "22",
                "25:00-7:00",
                "22:60-7",
                "13pm-2am",
                "7-7",
                "nights",
                "Mon 22:00-",
                "month"
            })
    void rejectsOtherTextWithAnExample(String typed) {
        assertThatThrownBy(() -> Schedule.parse(typed))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("; write ");
    }

    @Test
    void aNightBelongsToTheDayOnWhichItBegins() {
        Schedule sundayNight = Schedule.parse("Sun 22:00-7:00");

        assertThat(sundayNight.isOpen(at("2026-06-07T06:00"))).as("Sunday morning").isFalse();
        assertThat(sundayNight.isOpen(at("2026-06-07T22:00"))).isTrue();
        assertThat(sundayNight.isOpen(at("2026-06-08T06:59"))).as("Monday morning").isTrue();
        assertThat(sundayNight.nextChange(at("2026-06-08T07:00"))).contains(at("2026-06-14T22:00"));
    }

    @Test
    void nightsFollowTheWallClockAcrossChangesOfSummerTime() {
        Schedule nights = Schedule.parse("22:00-7:00");
        for (Map.Entry<String, Integer> night :
                Map.of("2026-03-28T22:00", 8, "2026-10-24T22:00", 10).entrySet()) {
            ZonedDateTime start = at(night.getKey());

            assertThat(Duration.between(start, nights.nextChange(start).orElseThrow()))
                    .hasHours(night.getValue());
        }
        assertThat(Schedule.parse("2:30-5").nextChange(at("2026-03-29T01:00")))
                .as("2:30 does not exist")
                .contains(at("2026-03-29T03:00"));
    }

    @Test
    void hoursWithoutAGapNeverEnd() {
        assertThat(Schedule.parse("always").nextChange(at("2026-06-01T12:00"))).isEmpty();
    }

    @Test
    void aValueWithTwoMeaningsIsRefusedWhenTypedButASavedOneStillOpens(@TempDir Path folder)
            throws IOException {
        assertThatThrownBy(() -> Controls.NONE.with(Limit.HOURS, "Mon-Fri 9-5"))
                .hasMessageContaining("write 9am-5pm or 9pm-5am");
        assertThatThrownBy(() -> Controls.NONE.with(Limit.HOURS, "22-7 on weekdays and weekends"))
                .hasMessageContaining("for some days or for all");
        assertThatThrownBy(() -> Controls.NONE.with(Limit.HOURS, "12-6"))
                .hasMessageContaining("write 12pm-6pm or 12am-6am");
        assertThatThrownBy(() -> Controls.NONE.with(Limit.MEMORY, "1.500M"))
                .hasMessageContaining("1500M or 1.5G");
        assertThat(
                        Controls.NONE
                                .with(Limit.HOURS, "09:00-05:00")
                                .with(Limit.MEMORY, "1.125G")
                                .isSet(Limit.HOURS))
                .isTrue();

        Files.writeString(folder.resolve(Controls.FILE), "hours=9-5\n");
        assertThat(
                        Controls.read(folder)
                                .orElseThrow()
                                .validate()
                                .with(Limit.HOURS, "9-5")
                                .describe(Limit.HOURS))
                .isEqualTo("daily 09:00-05:00");
    }
}
