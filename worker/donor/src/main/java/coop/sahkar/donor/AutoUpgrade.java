package coop.sahkar.donor;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.Release;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Tells the donor of a newer release of the pool, and installs it if the donor has opted in.
 *
 * <p>WAITING becomes DOWNLOADING while the worker serves, and then READY. Once the worker is idle
 * it pauses, and SWITCHING ends with this process. The installer's script outlives it, and restores
 * this release if the new one does not start. Any failure leads back to WAITING.
 *
 * <p>Only the supervisor's thread calls it.
 */
public final class AutoUpgrade {
    /** Each attempt may download 100 MB. */
    static final Backoff RETRIES = new Backoff(10 * 60_000, 24 * 60 * 60_000);

    /** How long the worker stays paused for the script to stop it. */
    static final long MAX_SWITCH_MILLIS = 5 * 60_000;

    private enum Phase {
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

        /** Tells the script, if it is waiting, that this release has started. */
        void confirmStart();

        /** The last release that was rolled back, if any. */
        Optional<Release> rolledBack();
    }

    private final Release own;
    private final Installer installer;
    private final Problems problems;
    private final Time time;
    private final Consumer<String> output;
    private Phase phase = Phase.WAITING;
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
        this.dueAtMillis = time.monotonicMillis();
    }

    /** Says that an upgrade exists; empty if none does. */
    public static String notice(Release pools, Release own) {
        return pools.isNewerThan(own)
                ? "The pool runs Sahkar %s, and this worker %s; see 'sahkar upgrade --help'"
                        .formatted(pools, own)
                : "";
    }

    void onStarted() {
        installer.confirmStart();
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
        if (phase == Phase.WAITING && enabled) {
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
