package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.stage.StageMessage;
import org.jspecify.annotations.Nullable;

/** Lets a test alter or drop a message between two stages before it reaches the network. */
@FunctionalInterface
interface MessageInterceptor {
    /** Leaves messages unchanged. Only tests that check the detection of corruption use another. */
    MessageInterceptor PASS_THROUGH = message -> message;

    /** Returns the message to send instead, or null to drop it. */
    @Nullable StageMessage intercept(StageMessage message);
}
