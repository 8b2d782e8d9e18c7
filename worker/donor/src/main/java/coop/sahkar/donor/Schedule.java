package coop.sahkar.donor;

import java.time.DayOfWeek;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.TextStyle;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The hours of the week in which a worker may run, by the local wall clock. Hours that pass
 * midnight belong to the day on which they begin.
 */
public final class Schedule {
    private static final int DAY_MINUTES = 24 * 60;
    private static final int WEEK_MINUTES = 7 * DAY_MINUTES;
    private static final int NOON_HOUR = 12;

    /** A week, and the hour by which a change to winter time lengthens it. */
    private static final int MAX_LOOKAHEAD_MINUTES = WEEK_MINUTES + 60;

    private static final String TIME =
            "(\\d{1,2})(?:[:.h]?(\\d\\d))?(?:h\\b)?\\s*(?:([ap])\\.?m\\b\\.?)?";
    private static final String DAY =
            "(mon|tue|wed|thu|fri|sat|sun)(?:s|r|rs|days?|sdays?|nesdays?|rsdays?|urdays?)?\\b\\.?";
    private static final Pattern TIMES = Pattern.compile(TIME + "\\s*-\\s*" + TIME);
    private static final Pattern DAYS = Pattern.compile(DAY + "(?:\\s*-\\s*" + DAY + ")?");
    private static final Pattern FILLER = Pattern.compile("[\\s:=]+|(?:on|from)\\b");
    private static final Pattern SEPARATOR = Pattern.compile(",|[&+]|\\b(?:and|or|plus)\\b");
    private static final Map<String, String> SYNONYMS =
            Map.of(
                    "\\p{Pd}|\\b(to|until|till|through)\\b", "-",
                    "\\h", " ",
                    "\\bweekdays?\\b", "mon-fri",
                    "\\bweekends?\\b", "sat-sun",
                    "\\b(daily|every ?day|always)\\b", "mon-sun",
                    "\\ball ?day\\b", "0-24",
                    "\\bnoon\\b", "12pm",
                    "\\bmidnight\\b", "12am");

    /** Some days, and the hours on each. Without days, every day; without hours, the whole day. */
    private static final class Rule {
        final Set<DayOfWeek> days = EnumSet.noneOf(DayOfWeek.class);
        final List<Hours> hours = new ArrayList<>();

        boolean joinsWholeWeek;

        boolean isAllDay() {
            return hours.equals(List.of(Hours.ALL_DAY));
        }

        boolean isComplete() {
            return !days.isEmpty() && !hours.isEmpty();
        }

        void add(Rule other) {
            days.addAll(other.days);
            hours.addAll(other.hours);
            joinsWholeWeek |= other.joinsWholeWeek;
        }

        @Override
        public String toString() {
            String times =
                    hours.isEmpty() || isAllDay()
                            ? "all day"
                            : hours.stream().map(Hours::toString).collect(Collectors.joining(", "));
            String names =
                    days.stream()
                            .map(day -> day.getDisplayName(TextStyle.SHORT, Locale.ENGLISH))
                            .collect(Collectors.joining(","));
            return (days.isEmpty() || days.size() == DayOfWeek.values().length ? "daily" : names)
                    + " "
                    + times;
        }
    }

    /**
     * Minutes since midnight; {@code end} is on the next day if it is not after {@code first}.
     *
     * @param ambiguous as {@code 9-5} is, which may mean a day at work or twenty hours
     */
    private record Hours(int first, int end, boolean ambiguous) {
        static final Hours ALL_DAY = new Hours(0, DAY_MINUTES, false);

        int length() {
            return end > first ? end - first : end + DAY_MINUTES - first;
        }

        @Override
        public String toString() {
            return String.format(
                    Locale.ROOT, "%02d:%02d-%02d:%02d", first / 60, first % 60, end / 60, end % 60);
        }
    }

    private final List<Rule> rules;
    private final BitSet openMinutes = new BitSet(WEEK_MINUTES);

    private Schedule(List<Rule> rules) {
        this.rules = rules;
        for (Rule rule : rules) {
            for (DayOfWeek day : rule.days.isEmpty() ? EnumSet.allOf(DayOfWeek.class) : rule.days) {
                for (Hours hours : rule.hours.isEmpty() ? List.of(Hours.ALL_DAY) : rule.hours) {
                    int first = (day.getValue() - 1) * DAY_MINUTES + hours.first;
                    IntStream.range(first, first + hours.length())
                            .forEach(minute -> openMinutes.set(minute % WEEK_MINUTES));
                }
            }
        }
    }

    /**
     * Parses {@code 22:00-7:00}, {@code 10pm-7am} or {@code Mon-Fri 22-7; Sat, Sun}.
     *
     * @throws IllegalArgumentException naming the part that is not understood
     */
    public static Schedule parse(String text) {
        String normalized = text.toLowerCase(Locale.ROOT);
        for (Map.Entry<String, String> synonym : new TreeMap<>(SYNONYMS).entrySet()) {
            normalized = normalized.replaceAll(synonym.getKey(), synonym.getValue());
        }
        List<Rule> rules = new ArrayList<>();
        for (String part : normalized.split("[;\\n]", -1)) {
            rules.addAll(parseRules(part));
        }
        if (rules.isEmpty()) {
            throw invalid(text);
        }
        return new Schedule(rules);
    }

    /**
     * Days and hours without a comma or an "and" between them belong together. What stands alone
     * between those continues a neighbour's list, or else is a rule of its own.
     */
    private static List<Rule> parseRules(String text) {
        List<List<Rule>> clauses = new ArrayList<>();
        List<String> parts = List.of(SEPARATOR.splitWithDelimiters(text, -1));
        boolean afterAnd = false;
        for (String part : parts) {
            if (SEPARATOR.matcher(part).matches()) {
                afterAnd |= !part.equals(",");
                continue;
            }
            List<Rule> items = parseItems(part);
            List<Rule> before = clauses.isEmpty() ? List.of() : clauses.getLast();
            boolean continues =
                    !before.isEmpty()
                            && !items.isEmpty()
                            && (before.size() == 1 || items.size() == 1)
                            && before.getLast().days.isEmpty() == items.getFirst().days.isEmpty()
                            && !before.getLast().isAllDay()
                            && !items.getFirst().isAllDay();
            // In "Mon, 22-7", the days have no other hours. "Mon and 22-7" adds two rules.
            boolean completes =
                    !afterAnd
                            && before.size() == 1
                            && items.size() == 1
                            && before.getFirst().hours.isEmpty();
            if (continues) {
                // In "22-7 on weekdays and weekends", the weekends were hardly named for the same
                // hours.
                before.getLast().joinsWholeWeek =
                        afterAnd
                                && before.getLast().days.size() + items.getFirst().days.size()
                                        == DayOfWeek.values().length
                                && items.getFirst().days.size() > 1;
                before.getLast().add(items.removeFirst());
            }
            if (continues || completes) {
                before.addAll(items);
            } else if (!items.isEmpty()) {
                clauses.add(items);
            }
            afterAnd &= part.isBlank();
        }
        List<Rule> rules = new ArrayList<>();
        for (List<Rule> items : clauses) {
            // In "22-7 Sat 10-18", the days belong to the hours after them.
            boolean firstIsAlone = items.size() % 2 == 1 && items.getFirst().days.isEmpty();
            for (int i = 0; i < items.size(); i++) {
                if (i == 0 || (i == 1 && firstIsAlone) || rules.getLast().isComplete()) {
                    rules.add(new Rule());
                }
                rules.getLast().add(items.get(i));
            }
        }
        return rules;
    }

    /** Returns lists of days and lists of hours, which alternate. */
    private static List<Rule> parseItems(String text) {
        List<Rule> items = new ArrayList<>();
        for (int at = 0; at < text.length(); ) {
            Matcher times = TIMES.matcher(text).region(at, text.length());
            Matcher days = DAYS.matcher(text).region(at, text.length());
            Matcher filler = FILLER.matcher(text).region(at, text.length());
            Rule item = new Rule();
            if (times.lookingAt()) {
                item.hours.add(hours(times));
                at = times.end();
            } else if (days.lookingAt()) {
                addDays(item.days, days);
                at = days.end();
            } else if (filler.lookingAt()) {
                at = filler.end();
                continue;
            } else {
                throw invalid(text.substring(at).strip());
            }
            if (!items.isEmpty() && items.getLast().days.isEmpty() == item.days.isEmpty()) {
                items.getLast().add(item);
            } else {
                items.add(item);
            }
        }
        return items;
    }

    /**
     * Refuses hours such as {@code 9-5}, or {@code 22-7 on weekdays and weekends}.
     *
     * @throws IllegalArgumentException with both ways to write them
     */
    void requireOneMeaning() {
        for (Rule rule : rules) {
            if (rule.joinsWholeWeek && !rule.hours.isEmpty() && !rule.isAllDay()) {
                throw new IllegalArgumentException(
                        "these hours may be for some days or for all; write '%s', or separate the days, as in 'weekdays 10pm-7am; weekends'"
                                .formatted(rule));
            }
        }
        rules.stream()
                .flatMap(rule -> rule.hours.stream())
                .filter(Hours::ambiguous)
                .findFirst()
                .ifPresent(hours -> {
                    boolean noon = hours.first / 60 == NOON_HOUR;
                    throw new IllegalArgumentException(
                            "hours from %d to %d may be by day or by night; write %1$d%3$s-%2$dpm or %1$d%4$s-%2$dam"
                                    .formatted(
                                            hours.first / 60,
                                            hours.end / 60,
                                            noon ? "pm" : "am",
                                            noon ? "am" : "pm"));
                });
    }

    private static void addDays(Set<DayOfWeek> days, Matcher range) {
        DayOfWeek day = day(range.group(1));
        DayOfWeek last = range.group(2) == null ? day : day(range.group(2));
        for (days.add(day); day != last; days.add(day)) {
            day = day.plus(1);
        }
    }

    private static DayOfWeek day(String abbreviation) {
        return Stream.of(DayOfWeek.values())
                .filter(day -> day.name().startsWith(abbreviation.toUpperCase(Locale.ROOT)))
                .findFirst()
                .orElseThrow();
    }

    private static Hours hours(Matcher times) {
        String firstHalf = times.group(3);
        String endHalf = times.group(6);
        int firstHour = Integer.parseInt(times.group(1));
        if (firstHalf == null && endHalf != null && firstHour >= 1 && firstHour <= NOON_HOUR) {
            // "1-5pm" lies within the afternoon, and "9-5pm" begins in the morning.
            boolean sameHalf =
                    firstHour % NOON_HOUR <= Integer.parseInt(times.group(4)) % NOON_HOUR;
            firstHalf = sameHalf == endHalf.equals("p") ? "p" : "a";
        }
        int first = minutes(times, 1, firstHalf) % DAY_MINUTES;
        int endHour = Integer.parseInt(times.group(4));
        boolean endOnDial =
                endHalf == null && endHour <= NOON_HOUR && !times.group(4).startsWith("0");
        if (firstHalf != null && endOnDial) {
            // "8am-5" ends when a clock next shows five.
            boolean sameHalf = minutes(times, 4, firstHalf) > first;
            endHalf = sameHalf == firstHalf.equals("p") ? "p" : "a";
        }
        int end = minutes(times, 4, endHalf);
        if (first == end) {
            throw new IllegalArgumentException(
                    "'%s' begins and ends at the same time; write 'all day' for a whole day"
                            .formatted(times.group().strip()));
        }
        return new Hours(
                first,
                end,
                firstHalf == null
                        && endOnDial
                        && end < first
                        && firstHour <= NOON_HOUR
                        && !times.group(1).startsWith("0"));
    }

    private static int minutes(Matcher times, int group, @Nullable String half) {
        int hour = Integer.parseInt(times.group(group));
        int minute = times.group(group + 1) == null ? 0 : Integer.parseInt(times.group(group + 1));
        if (minute >= 60
                || hour * 60 + minute > DAY_MINUTES
                || (half != null && (hour < 1 || hour > NOON_HOUR))) {
            throw invalid(times.group().strip());
        }
        return (half == null ? hour : hour % NOON_HOUR + (half.equals("p") ? NOON_HOUR : 0)) * 60
                + minute;
    }

    private static IllegalArgumentException invalid(String part) {
        return new IllegalArgumentException(
                "'%s' is not understood; write hours such as 22:00-7:00, 10pm-7am or 'Mon-Fri 18-8; Sat, Sun'"
                        .formatted(part));
    }

    public boolean isOpen(ZonedDateTime time) {
        return openMinutes.get(
                (time.getDayOfWeek().getValue() - 1) * DAY_MINUTES
                        + time.getHour() * 60
                        + time.getMinute());
    }

    /** Returns {@link DonorTerms#getOpenHours} for the coming week, each hour by its middle. */
    public byte[] openHoursInUtc(ZonedDateTime now) {
        BitSet open = new BitSet();
        ZonedDateTime first = now.withZoneSameInstant(ZoneOffset.UTC).withMinute(30);
        for (int i = 0; i < WEEK_MINUTES / 60; i++) {
            ZonedDateTime hour = first.plusHours(i);
            open.set(
                    (hour.getDayOfWeek().getValue() - 1) * 24 + hour.getHour(),
                    isOpen(hour.withZoneSameInstant(now.getZone())));
        }
        return Arrays.copyOf(open.toByteArray(), WEEK_MINUTES / 60 / Byte.SIZE);
    }

    /** When the hours next begin or end; empty if they never end. */
    public Optional<ZonedDateTime> nextChange(ZonedDateTime now) {
        boolean open = isOpen(now);
        // Steps are in elapsed time, so a change to or from summer time is taken into account.
        return Stream.iterate(now.truncatedTo(ChronoUnit.MINUTES), time -> time.plusMinutes(1))
                .limit(openMinutes.cardinality() == WEEK_MINUTES ? 0 : MAX_LOOKAHEAD_MINUTES)
                .filter(time -> isOpen(time) != open)
                .findFirst();
    }

    /** The hours in one standard notation, which {@link #parse} accepts. */
    @Override
    public String toString() {
        return rules.stream().map(Rule::toString).collect(Collectors.joining("; "));
    }
}
