package coop.sahkar.coordinator;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.governance.record.SegmentSource;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.file.Path;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates a backup when one is due and passes it to the operator's backup command, if configured.
 */
public final class BackupLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BackupLoop.class);
    private static final int POLL_MINUTES = 10;
    private static final int COMMAND_TIMEOUT_MINUTES = 60;
    private static final String FILE_ENV_VARIABLE = "SAHKAR_BACKUP";

    private final BackupStore backups;
    private final String command;
    private final PoolView pool;
    private final SegmentSource segments;
    private final Time time;
    private final PeriodicTask loop;
    private String lastError = "";

    /** When the last incomplete backup was made, which the store does not count. */
    private OptionalLong incompleteAtMillis = OptionalLong.empty();

    /**
     * Creates the loop without starting it.
     *
     * @param command a shell command, which finds the backup's path in {@code SAHKAR_BACKUP}; empty
     *     for none
     */
    public BackupLoop(
            BackupStore backups, String command, PoolView pool, SegmentSource segments, Time time) {
        this.backups = backups;
        this.command = command;
        this.pool = pool;
        this.segments = segments;
        this.time = time;
        this.loop = new PeriodicTask("sahkar-backup", time);
    }

    /**
     * Starts the loop. The first check is delayed by a minute, so that there is state to back up.
     */
    public BackupLoop start() {
        try {
            backups.restrictAccess();
        } catch (IOException e) {
            LOG.warn("the existing backups cannot be made private: {}", e.toString());
        }
        loop.start(this::tick, 1, POLL_MINUTES, TimeUnit.MINUTES);
        return this;
    }

    /**
     * Creates a backup if one is due. A failed write is retried on the next tick; a repeated error
     * is logged once.
     */
    void tick() {
        String error = "";
        try {
            long now = time.unixMillis();
            if (backups.isDue(now) && !isWaitingForSegments()) {
                BackupStore.Saved saved = backups.save(new PoolBackup(pool.state(), now), segments);
                if (saved.missing().isEmpty()) {
                    LOG.info("wrote a backup to {}", saved.file());
                    error = runCommand(saved.file());
                } else {
                    // The command is not run: it may overwrite the only complete copy.
                    incompleteAtMillis = OptionalLong.of(time.monotonicMillis());
                    LOG.warn("{} {}", saved.file(), PoolBackup.describeMissing(saved.missing()));
                }
            }
        } catch (IOException e) {
            error =
                    "cannot create a backup (%s); retrying every %d minutes"
                            .formatted(e, POLL_MINUTES);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            LOG.error("backup failed and will be retried", e);
        }
        if (!error.isEmpty() && !error.equals(lastError)) {
            LOG.warn("{}", error);
        }
        lastError = error;
    }

    /** An incomplete backup is repeated after a day, or as soon as the segments are there. */
    private boolean isWaitingForSegments() {
        return incompleteAtMillis.isPresent()
                && time.monotonicMillis() - incompleteAtMillis.getAsLong()
                        < BackupStore.INTERVAL_MILLIS
                && !segments.missing(pool.state().governance().record()).isEmpty();
    }

    /** Runs the backup command and returns an error message; empty on success. */
    private String runCommand(Path file) throws IOException, InterruptedException {
        if (command.isEmpty()) {
            return "";
        }
        ProcessBuilder shell = new ProcessBuilder("/bin/sh", "-c", command).inheritIO();
        shell.environment().put(FILE_ENV_VARIABLE, file.toString());
        shell.redirectInput(ProcessBuilder.Redirect.from(file.toFile()));
        Process process = shell.start();
        try {
            if (!process.waitFor(COMMAND_TIMEOUT_MINUTES, TimeUnit.MINUTES)) {
                return "the backup command timed out after %d minutes and was stopped: %s"
                        .formatted(COMMAND_TIMEOUT_MINUTES, command);
            }
        } finally {
            process.destroy();
        }
        return process.exitValue() == 0
                ? ""
                : "the backup command exited with code %d: %s; the backup itself is in %s"
                        .formatted(process.exitValue(), command, file);
    }

    @Override
    public void close() {
        loop.close();
    }
}
