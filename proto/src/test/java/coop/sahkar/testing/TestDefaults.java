package coop.sahkar.testing;

import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.NoSuchElementException;
import org.awaitility.Awaitility;
import org.junit.platform.launcher.LauncherSession;
import org.junit.platform.launcher.LauncherSessionListener;

/** The timing that all tests share. JUnit loads this as a service before the first test. */
public final class TestDefaults implements LauncherSessionListener {
    /** The timeout of every wait. It only catches hangs: no test may depend on its length. */
    public static final long HANG_SECONDS = Long.getLong("sahkar.test.hangSeconds", 300);

    /** {@link #HANG_SECONDS} as a duration. */
    public static final Duration HANG = Duration.ofSeconds(HANG_SECONDS);

    /** Stretches the failure detectors in tests that are not about failure detection. */
    public static final int TIMEOUT_FACTOR = 100;

    /** The system clock with stretched failure detectors. */
    public static final Time TIME = Time.system(TIMEOUT_FACTOR);

    @Override
    public void launcherSessionOpened(LauncherSession session) {
        Awaitility.setDefaultTimeout(HANG);
        Awaitility.setDefaultPollDelay(Duration.ZERO);
        Awaitility.setDefaultPollInterval(Duration.ofMillis(50));
        // A condition may be polled before the element that it inspects exists.
        Awaitility.ignoreExceptionsByDefaultMatching(TestDefaults::isMissingElement);
        // The handler is global: a wait would fail on an exception in another test's thread.
        Awaitility.doNotCatchUncaughtExceptionsByDefault();
    }

    private static boolean isMissingElement(Throwable failure) {
        return failure instanceof NoSuchElementException
                || failure instanceof IndexOutOfBoundsException;
    }
}
