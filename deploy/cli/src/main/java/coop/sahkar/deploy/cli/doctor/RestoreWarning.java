package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.proto.v1.RestoreStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** Describes what a restore has undone, for {@code coordinator restore} and {@code doctor}. */
public final class RestoreWarning {
    /** How long {@code doctor} reports a restore that is not acknowledged. */
    static final Duration MAX_AGE = Duration.ofDays(30);

    /** Holds the time of the acknowledged restore. Local, so no operator hides it from others. */
    private static final String ACKNOWLEDGED_FILE = "restore-acknowledged";

    private record Revocation(String subject, String command) {}

    private static final List<Revocation> REVOCATIONS =
            List.of(
                    new Revocation(
                            "suspended accounts", "sahkar people suspend NAME --reason TEXT"),
                    new Revocation("deleted accounts", "sahkar people delete NAME"),
                    new Revocation(
                            "blocked addresses", "sahkar people block ADDRESS --reason TEXT"),
                    new Revocation("a lockdown", "sahkar lockdown on"),
                    new Revocation("lowered tiers", "sahkar people tier NAME --tier TIER"),
                    new Revocation("settings", "sahkar policy set NAME=VALUE"),
                    new Revocation("withdrawn models", "sahkar models rm MODEL"),
                    new Revocation("API keys", "sahkar keys revoke KEY-ID"),
                    new Revocation("certificates and machines", "sahkar identity revoke ROLE/ID"),
                    new Revocation("excluded workers", "sahkar workers exclude WORKER"),
                    new Revocation("invitations", "sahkar invite revoke ID"),
                    new Revocation("recalled operators", "sahkar vote propose --recall NAME"),
                    new Revocation("expelled members", "sahkar vote propose --expel NAME"),
                    new Revocation("removed devices", "sahkar member remove-device ID"));

    private RestoreWarning() {}

    /** The warning that {@code coordinator restore} prints. */
    public static String text(RestoreStatus restore) {
        return ("Warning: every change %s is lost.%n"
                        + "Whatever was revoked, suspended or deleted in that time is back. Once the coordinator runs, repeat those changes:%n"
                        + "%s%nUsed invitations and join tokens can be used again. Tell the members: only they can remove their devices and public names, and vote again.")
                .formatted(
                        lostPeriod(restore),
                        REVOCATIONS.stream()
                                .map(each -> "  %-27s%s".formatted(each.subject(), each.command()))
                                .collect(Collectors.joining(System.lineSeparator())));
    }

    /** The remedy that {@code doctor} prints. */
    static String remedy() {
        return REVOCATIONS.stream()
                .map(each -> "%s (%s)".formatted(each.subject(), each.command()))
                .collect(
                        Collectors.joining(
                                ", ",
                                "repeat the changes of that time: ",
                                "; then run sahkar doctor --acknowledge-restore"));
    }

    /** Returns the finding, unless the restore is acknowledged or older than {@link #MAX_AGE}. */
    static Optional<Finding> finding(RestoreStatus restore, Instant now, long acknowledgedMillis) {
        long restoredAt = restore.getRestoredAtMillis();
        if (restoredAt == 0
                || now.toEpochMilli() - restoredAt > MAX_AGE.toMillis()
                || restoredAt == acknowledgedMillis) {
            return Optional.empty();
        }
        return Optional.of(
                Finding.of(
                        Urgency.SOON,
                        FindingType.BACKUP_RESTORED,
                        Map.of(
                                "restored_at", HumanFormat.timestamp(restoredAt),
                                "period", lostPeriod(restore))));
    }

    /** Stops {@code doctor} from reporting this restore on this machine. */
    static void acknowledge(RestoreStatus restore, Path data) {
        Path file = data.resolve(ACKNOWLEDGED_FILE);
        try {
            Files.createDirectories(data);
            AtomicFiles.writeString(file, restore.getRestoredAtMillis() + "\n");
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s). Run this as the user who owns that folder."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** The time of the restore that was last acknowledged on this machine; 0 for none. */
    static long acknowledgedMillis(Path data) {
        try {
            return Long.parseLong(Files.readString(data.resolve(ACKNOWLEDGED_FILE)).strip());
        } catch (IOException | NumberFormatException none) {
            return 0;
        }
    }

    private static String lostPeriod(RestoreStatus restore) {
        long backupAt = restore.getBackupAtMillis();
        if (backupAt == 0) {
            return "since the backup (which has no date)";
        }
        return (restore.getEstimated()
                        ? "since the backup (its last record entry is from %s, %s before the restore)"
                        : "since the backup of %s (%s before the restore)")
                .formatted(
                        HumanFormat.timestamp(backupAt),
                        SpokenTime.of(Math.max(0, restore.getRestoredAtMillis() - backupAt)));
    }
}
