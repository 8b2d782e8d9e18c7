package coop.sahkar.deploy.cli;

import java.util.Optional;

/** Decides when a waiting command prints what it waits for: on a change, and periodically. */
final class WaitReport {
    /** Most waits end sooner, and print nothing. */
    static final long FIRST_MILLIS = 2_000;

    static final long REPEAT_MILLIS = 30_000;

    private String lastReason = "";
    private long lastMillis;

    /**
     * Returns the line to print now, if any.
     *
     * @param reason what the command waits for; a change of its percentages alone is no change
     * @param elapsedMillis since the wait began
     */
    Optional<String> line(String reason, long elapsedMillis) {
        String withoutProgress = reason.replaceAll(" \\(\\d+ %\\)", "");
        boolean due =
                !withoutProgress.equals(lastReason) || elapsedMillis - lastMillis >= REPEAT_MILLIS;
        if (elapsedMillis < FIRST_MILLIS || !due) {
            return Optional.empty();
        }
        lastReason = withoutProgress;
        lastMillis = elapsedMillis;
        return Optional.of("Waiting (%d s): %s".formatted(elapsedMillis / 1000, reason));
    }
}
