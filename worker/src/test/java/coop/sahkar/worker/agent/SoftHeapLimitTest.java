package coop.sahkar.worker.agent;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.worker.llama.ChildJvm;
import java.util.ArrayDeque;
import java.util.Map;
import org.junit.jupiter.api.Test;

class SoftHeapLimitTest {
    @Test
    void garbageDoesNotFillTheRoomThatIsMeantForWideBatches() throws Exception {
        String options = "-Xmx2g -Xmn8m -D" + SoftHeapLimit.PROPERTY + "=32";

        assertThat(ChildJvm.run(Churn.class, Map.of("_JAVA_OPTIONS", options)))
                .contains("collected");
    }

    /** Keeps frames just long enough for them to be promoted, as a boundary log does. */
    static final class Churn {
        private Churn() {}

        static void main() {
            SoftHeapLimit.install();
            ArrayDeque<byte[]> frames = new ArrayDeque<>();
            for (int i = 0; i < 300; i++) {
                frames.add(new byte[1 << 20]);
                if (frames.size() > 10) {
                    frames.remove();
                }
            }
            await().until(() ->
                    Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory()
                            < 64 << 20);
            System.out.println("collected");
        }
    }
}
