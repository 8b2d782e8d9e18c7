package coop.sahkar.deploy.cli.model;

import java.util.Optional;

/** Decides when a waiting command prints what it waits for: on a change, and periodically. */
final class WaitReport {
    /** Most waits end within this delay and print nothing. */
    static final long INITIAL_DELAY_MILLIS = 2_000;

    static final long REPEAT_MILLIS = 30_000;

    private String lastReason = "";
    private long lastMillis;

    /**
     * Returns the line to print, if one is due.
     *
     * @param reason what the command waits for; a change in percentages alone is ignored
     * @param elapsedMillis the time since the wait began
     */
    Optional<String> line(String reason, long elapsedMillis) {
        String withoutProgress = reason.replaceAll(" \\(\\d+ %\\)", "");
        boolean due =
                !withoutProgress.equals(lastReason) || elapsedMillis - lastMillis >= REPEAT_MILLIS;
        if (elapsedMillis < INITIAL_DELAY_MILLIS || !due || reason.isBlank()) {
            return Optional.empty();
        }
        lastReason = withoutProgress;
        lastMillis = elapsedMillis;
        return Optional.of("Waiting (%d s): %s".formatted(elapsedMillis / 1000, reason));
    }
}
