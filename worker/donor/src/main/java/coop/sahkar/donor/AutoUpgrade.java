package coop.sahkar.donor;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.Release;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Tells the donor of a newer release of the pool, and installs it if the donor has opted in.
 *
 * <p>WAITING becomes DOWNLOADING while the worker serves, and then READY. Once the worker is idle
 * it pauses, and SWITCHING ends with this process. The installer's script outlives it, and restores
 * this release unless the new one confirms within ten minutes. Any failure leads back to WAITING.
 *
 * <p>The new release begins in VERIFYING. It confirms once it serves, or when the reason why it
 * does not serve lies elsewhere: a pause, no assignment, an unreachable pool or a slow load.
 *
 * <p>Only the supervisor's thread calls it.
 */
public final class AutoUpgrade {
    /** Each attempt may download 100 MB. */
    static final Backoff RETRIES = new Backoff(10 * 60_000, 24 * 60 * 60_000);

    /** How long the worker stays paused for the script to stop it. */
    static final long MAX_SWITCH_MILLIS = 5 * 60_000;

    /** How long an attached worker waits for an assignment before it confirms without one. */
    static final long MAX_UNASSIGNED_MILLIS = 10_000;

    /** When a worker that is still connecting or loading confirms, ahead of the script's limit. */
    static final long MAX_PENDING_MILLIS = 8 * 60_000;

    /** A script that has not rolled back by now is gone, as after a reboot. */
    static final long MAX_VERIFY_MILLIS = 15 * 60_000;

    /** How far a worker is from serving. */
    public enum Health {
        PAUSED,
        /** Connecting, downloading or loading. */
        PENDING,
        /** A coordinator has responded, and does not admit the worker. */
        REFUSED,
        /** Attached, without shards. */
        UNASSIGNED,
        /** It cannot start, or a downloaded shard has failed and no other serves. */
        FAILED,
        SERVING
    }

    private enum Phase {
        VERIFYING,
        WAITING,
        DOWNLOADING,
        READY,
        SWITCHING
    }

    /** The installation and its script. */
    public interface Installer {
        /** Why this worker cannot upgrade itself; empty if it can. */
        Optional<String> obstacle();

        /** Starts to download and verify the pool's release. */
        Process download() throws IOException;

        /** The release that has been downloaded, if any. */
        Optional<Release> downloaded();

        /** Starts to replace this process with the downloaded release. */
        Process switchRelease() throws IOException;

        /** The release that the next start would run; empty if that is not known. */
        Optional<Release> installed();

        /** True if the script is waiting for {@link #confirmStart}. */
        boolean awaitsConfirmation();

        /** Tells the script to keep this release. */
        void confirmStart();

        /** The last release that was rolled back, if any. */
        Optional<Release> rolledBack();
    }

    private final Release own;
    private final Installer installer;
    private final Problems problems;
    private final Time time;
    private final Consumer<String> output;
    private final long startedAtMillis;
    private Phase phase;
    private Health health = Health.PENDING;
    private long healthSinceMillis;
    private boolean hasFailed;
    private @Nullable Process script;
    private String announced = "";
    private int failures;
    private long dueAtMillis;

    public AutoUpgrade(
            Release own,
            Installer installer,
            Problems problems,
            Time time,
            Consumer<String> output) {
        this.own = own;
        this.installer = installer;
        this.problems = problems;
        this.time = time;
        this.output = output;
        this.startedAtMillis = time.monotonicMillis();
        this.dueAtMillis = startedAtMillis;
        this.phase = installer.awaitsConfirmation() ? Phase.VERIFYING : Phase.WAITING;
    }

    /** Says that an upgrade exists; empty if none does. */
    public static String notice(Release pools, Release own) {
        return pools.isNewerThan(own)
                ? "The pool runs Sahkar %s, and this worker %s; see 'sahkar upgrade --help'"
                        .formatted(pools, own)
                : "";
    }

    void onHealth(Supplier<Health> source) {
        if (phase != Phase.VERIFYING) {
            return;
        }
        Health current = source.get();
        long now = time.monotonicMillis();
        if (current != health) {
            health = current;
            healthSinceMillis = now;
        }
        // The pool takes a failed shard away, so the failure is remembered.
        hasFailed |= health == Health.FAILED;
        boolean keep =
                switch (health) {
                    case SERVING -> true;
                    case PAUSED -> !hasFailed;
                    case UNASSIGNED ->
                            !hasFailed && now - healthSinceMillis >= MAX_UNASSIGNED_MILLIS;
                    case PENDING -> !hasFailed && now - startedAtMillis >= MAX_PENDING_MILLIS;
                    case REFUSED, FAILED -> false;
                };
        if (keep || now - startedAtMillis >= MAX_VERIFY_MILLIS) {
            installer.confirmStart();
            phase = Phase.WAITING;
        }
    }

    /** Returns true if the worker must stop now; {@link #onStopped} then follows. */
    boolean tick(Release pools, boolean enabled, boolean idle) {
        String notice = notice(pools, own);
        if (!notice.isEmpty() && !notice.equals(announced)) {
            announced = notice;
            output.accept(notice);
        }
        boolean due = time.monotonicMillis() >= dueAtMillis;
        boolean ended = script != null && !script.isAlive();
        boolean failed = script != null && ended && script.exitValue() != 0;
        if (!enabled) {
            problems.resolve(Problems.Kind.UPGRADE);
        }
        if (enabled && !notice.isEmpty() && phase != Phase.SWITCHING && isInstalled(pools)) {
            phase = Phase.WAITING;
            problems.report(
                    Problems.Kind.UPGRADE,
                    "Sahkar %s is installed; restart the worker to use it".formatted(pools));
        } else if (phase == Phase.WAITING && enabled) {
            installer
                    .obstacle()
                    .ifPresentOrElse(
                            this::report,
                            () -> {
                                if (due && !notice.isEmpty()) {
                                    download(pools);
                                }
                            });
        } else if (phase == Phase.DOWNLOADING && ended) {
            if (!failed
                    && installer.downloaded().filter(next -> next.isNewerThan(own)).isPresent()) {
                phase = Phase.READY;
                problems.resolve(Problems.Kind.UPGRADE);
                output.accept("The upgrade is downloaded; the worker restarts when it is idle");
            } else {
                retryLater("the pool's release could not be downloaded and verified");
            }
        } else if (phase == Phase.SWITCHING && (failed || due)) {
            retryLater("the worker could not be restarted");
        }
        return phase == Phase.SWITCHING || (phase == Phase.READY && enabled && idle);
    }

    /** True after a manual upgrade, which leaves nothing to download. */
    private boolean isInstalled(Release pools) {
        return installer.installed().equals(Optional.of(pools));
    }

    private void download(Release pools) {
        if (installer.rolledBack().equals(Optional.of(pools))) {
            report("Sahkar %s did not start here, and was rolled back".formatted(pools));
            return;
        }
        try {
            script = installer.download();
            phase = Phase.DOWNLOADING;
        } catch (IOException e) {
            retryLater(String.valueOf(e.getMessage()));
        }
    }

    void onStopped() {
        if (phase == Phase.READY) {
            try {
                script = installer.switchRelease();
                phase = Phase.SWITCHING;
                dueAtMillis = time.monotonicMillis() + MAX_SWITCH_MILLIS;
            } catch (IOException e) {
                retryLater(String.valueOf(e.getMessage()));
            }
        }
    }

    private void retryLater(String reason) {
        phase = Phase.WAITING;
        dueAtMillis = time.monotonicMillis() + RETRIES.millis(++failures);
        report(reason + "; it tries again later");
    }

    private void report(String reason) {
        problems.report(
                Problems.Kind.UPGRADE,
                "The worker does not upgrade itself: %s. To upgrade by hand, run 'sahkar upgrade'"
                        .formatted(reason));
    }
}
