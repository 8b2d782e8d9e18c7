package coop.sahkar.worker.llama;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.StageException;
import java.lang.foreign.Arena;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class ComputeThreadsTest {
    private static final int TOKENS = 4;

    /** Two graphs at once on one pool would corrupt each other, or hang at its barrier. */
    @ParameterizedTest
    @MethodSource("coop.sahkar.worker.llama.TestModels#libraries")
    void modelsThatShareAPoolComputeWhatEachDoesAlone(LlamaLibrary library) throws Exception {
        ComputeThreads pool = new ComputeThreads(library, 2, false);
        Callable<float[]> decode = () -> decode(library, pool);
        float[] alone = decode.call(); // also frees the pool, which the next model starts again
        try (ExecutorService threads = Executors.newFixedThreadPool(2)) {
            for (Future<float[]> logits : threads.invokeAll(List.of(decode, decode))) {
                assertThat(logits.get()).containsExactly(alone, within(1e-3f));
            }
        }
    }

    private static float[] decode(LlamaLibrary library, ComputeThreads pool) throws StageException {
        try (Arena arena = Arena.ofConfined();
                LlamaModel model = LlamaModel.load(library, TestModels.tiny(), 0);
                LlamaStage stage = model.openUnsplit(TestModels.options(TOKENS, 1, 1))) {
            model.computeOn(pool);
            BatchInput rows = new BatchInput(arena, 1, model.width());
            float[] logits = {};
            for (int position = 0; position < TOKENS; position++) {
                logits = TestModels.feed(stage, rows, 0, position, position + 1);
            }
            return logits;
        }
    }
}
