package coop.sahkar.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * Appends each test's start and result to a file that {@code .ci/campaign} reads. Surefire reports
 * only at the end of a class, which a campaign may not reach. JUnit loads this as a service.
 *
 * <p>A line has five fields, separated by tabs: epoch milliseconds, status, test, display name and
 * message.
 */
public final class CampaignEvents implements TestExecutionListener {
    private static final int MAX_FIELD_CHARS = 400;

    private volatile @Nullable Path file;

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        file =
                plan.getConfigurationParameters()
                        .get("sahkar.campaign.events")
                        .map(Path::of)
                        .orElse(null);
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) {
            append("STARTED", test, "");
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        append("ABORTED", test, reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (test.isTest() || result.getStatus() != TestExecutionResult.Status.SUCCESSFUL) {
            append(
                    result.getStatus().name(),
                    test,
                    result.getThrowable().map(Throwable::toString).orElse(""));
        }
    }

    private synchronized void append(String status, TestIdentifier test, String message) {
        Path events = file;
        if (events == null) {
            return;
        }
        String line =
                String.join(
                        "\t",
                        Long.toString(System.currentTimeMillis()),
                        status,
                        name(test),
                        field(test.getDisplayName()),
                        field(message));
        try {
            Files.write(
                    events,
                    (line + "\n").getBytes(StandardCharsets.UTF_8),
                    StandardOpenOption.CREATE,
                    StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the name by which Surefire selects a test. */
    private static String name(TestIdentifier test) {
        TestSource source = test.getSource().orElse(null);
        if (source instanceof MethodSource method) {
            return method.getJavaClass().getSimpleName() + "#" + method.getMethodName();
        }
        return source instanceof ClassSource type ? type.getJavaClass().getSimpleName() : "";
    }

    private static String field(String text) {
        return text.substring(0, Math.min(text.length(), MAX_FIELD_CHARS)).replaceAll("\\s+", " ");
    }
}
