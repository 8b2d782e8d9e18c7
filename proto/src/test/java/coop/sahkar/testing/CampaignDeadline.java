package coop.sahkar.testing;

import java.util.Timer;
import java.util.TimerTask;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeTestExecutionCallback;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;

/**
 * Interrupts the running test at the deadline that {@code .ci/campaign} sets, and starts no other.
 * Unlike a killed JVM, an interrupted test removes its namespaces, mounts and files.
 */
final class CampaignDeadline
        implements ExecutionCondition, BeforeTestExecutionCallback, AfterTestExecutionCallback {
    private static final Namespace NAMESPACE = Namespace.create(CampaignDeadline.class);
    private static final Timer TIMER = new Timer("campaign-deadline", true);
    private static final long UNLIMITED = Long.MAX_VALUE;

    static long remainingMillis(ExtensionContext context) {
        return context.getConfigurationParameter("sahkar.campaign.deadlineMillis", Long::valueOf)
                .map(deadline -> Math.max(0, deadline - System.currentTimeMillis()))
                .orElse(UNLIMITED);
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        return remainingMillis(context) > 0
                ? ConditionEvaluationResult.enabled("before the deadline")
                : ConditionEvaluationResult.disabled("the campaign's time is up");
    }

    @Override
    public void beforeTestExecution(ExtensionContext context) {
        long millis = remainingMillis(context);
        if (millis != UNLIMITED) {
            Thread test = Thread.currentThread();
            TimerTask interrupt =
                    new TimerTask() {
                        @Override
                        public void run() {
                            test.interrupt();
                        }
                    };
            context.getStore(NAMESPACE).put(TimerTask.class, interrupt);
            TIMER.schedule(interrupt, millis);
        }
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        TimerTask interrupt = context.getStore(NAMESPACE).remove(TimerTask.class, TimerTask.class);
        if (interrupt != null && !interrupt.cancel()) {
            Thread.interrupted(); // the cleanup must be able to wait
        }
    }
}
