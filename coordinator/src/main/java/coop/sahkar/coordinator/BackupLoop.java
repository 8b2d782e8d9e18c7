package coop.sahkar.coordinator;

import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Makes a backup when it is time, and hands it to a command of the operator's, if there is one. */
public final class BackupLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(BackupLoop.class);
    private static final int LOOK_MINUTES = 10;
    private static final int COMMAND_MINUTES = 60;
    private static final String VARIABLE = "SAHKAR_BACKUP";

    private final BackupStore backups;
    private final String command;
    private final Supplier<byte[]> content;
    private final Time time;
    private final ScheduledExecutorService thread;
    private String lastFault = "";

    /**
     * @param command a line for the shell, which finds the file's name in {@code SAHKAR_BACKUP};
     *     empty for none
     * @param content what the coordinators share, as a file
     */
    public BackupLoop(BackupStore backups, String command, Supplier<byte[]> content, Time time) {
        this.backups = backups;
        this.command = command;
        this.content = content;
        this.time = time;
        this.thread = time.newScheduler("sahkar-backup");
    }

    /** Begins; the first look is after a minute, when there is something to keep. */
    public BackupLoop start() {
        var _ = thread.scheduleWithFixedDelay(this::look, 1, LOOK_MINUTES, TimeUnit.MINUTES);
        return this;
    }

    /** Makes one if it is time. What fails is said once, and tried again. */
    void look() {
        String fault = "";
        try {
            long now = time.unixMillis();
            if (backups.due(now)) {
                Path file = backups.keep(content.get(), now);
                LOG.info("a backup is in {}", file);
                fault = handOver(file);
            }
        } catch (IOException e) {
            fault =
                    "no backup can be made (%s); it is tried again every %d minutes"
                            .formatted(e, LOOK_MINUTES);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            LOG.error("making a backup failed and will be tried again", e);
        }
        if (!fault.isEmpty() && !fault.equals(lastFault)) {
            LOG.warn("{}", fault);
        }
        lastFault = fault;
    }

    /** What went wrong with it, in a sentence; empty if nothing did. */
    private String handOver(Path file) throws IOException, InterruptedException {
        if (command.isEmpty()) {
            return "";
        }
        ProcessBuilder shell = new ProcessBuilder("/bin/sh", "-c", command).inheritIO();
        shell.environment().put(VARIABLE, file.toString());
        shell.redirectInput(ProcessBuilder.Redirect.from(file.toFile()));
        Process process = shell.start();
        try {
            if (!process.waitFor(COMMAND_MINUTES, TimeUnit.MINUTES)) {
                return "the backup command has not ended after %d minutes and is stopped: %s"
                        .formatted(COMMAND_MINUTES, command);
            }
        } finally {
            process.destroy();
        }
        return process.exitValue() == 0
                ? ""
                : "the backup command ended with code %d: %s; the backup itself is in %s"
                        .formatted(process.exitValue(), command, file);
    }

    @Override
    public void close() {
        thread.shutdownNow();
    }
}
