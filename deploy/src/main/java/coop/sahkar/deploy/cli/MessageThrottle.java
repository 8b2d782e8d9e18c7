package coop.sahkar.deploy.cli;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * Says what is so for long when it begins, and then the more seldom the longer it lasts: after ten
 * minutes, after twenty, forty and so on, at least once a day. What nobody said for ten minutes
 * begins anew.
 */
final class MessageThrottle {
    private static final long FIRST_MILLIS = Duration.ofMinutes(10).toMillis();
    private static final long MOST_MILLIS = Duration.ofDays(1).toMillis();
    private static final int REMEMBERED = 100;

    /** When it began, when it was let through last, and when it was to be said last. */
    private record Occurrence(long sinceMillis, long toldMillis, long lastMillis) {}

    private final Map<String, Occurrence> all = new LinkedHashMap<>();

    /**
     * Somebody would say it now.
     *
     * @param nowMillis of any clock that only goes forward
     * @return how long it has been so, zero at first; empty if it was said a short while ago
     */
    synchronized Optional<Duration> say(String sentence, long nowMillis) {
        Occurrence before = all.remove(sentence);
        if (before == null || nowMillis - before.lastMillis >= FIRST_MILLIS) {
            keep(sentence, new Occurrence(nowMillis, nowMillis, nowMillis));
            return Optional.of(Duration.ZERO);
        }
        long pause = Math.clamp(before.toldMillis - before.sinceMillis, FIRST_MILLIS, MOST_MILLIS);
        boolean due = nowMillis - before.toldMillis >= pause;
        long told = due ? nowMillis : before.toldMillis;
        keep(sentence, new Occurrence(before.sinceMillis, told, nowMillis));
        return due
                ? Optional.of(Duration.ofMillis(nowMillis - before.sinceMillis))
                : Optional.empty();
    }

    private void keep(String sentence, Occurrence said) {
        all.put(sentence, said);
        if (all.size() > REMEMBERED) {
            all.remove(all.keySet().iterator().next());
        }
    }
}
