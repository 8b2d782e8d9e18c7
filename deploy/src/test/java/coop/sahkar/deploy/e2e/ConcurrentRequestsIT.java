package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.testing.SystemStage;
import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Concurrent requests get the same completions as sequential ones. */
@SystemStage
class ConcurrentRequestsIT extends WithPool {
    private static final int CONCURRENCY = 24;

    /** Exactness is under test, so the links must not round. */
    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(STAGES, List.of(HiddenCodec.F32));
    }

    @Test
    void concurrentRequestsGetTheSameTextAsSequentialOnes() throws Exception {
        int same = countIdentical(i -> Questions.brief(pool().model(), Questions.different(i)));
        // The batch size changes the last bits of floats, which occasionally flips a near tie.
        assertThat(same).isGreaterThanOrEqualTo((int) Math.ceil(CONCURRENCY * 0.95));
    }

    @Test
    void aSeedGivesTheSameTextSequentiallyAndConcurrently() throws Exception {
        int same =
                countIdentical(i -> Questions.sampled(pool().model(), Questions.different(i), i));
        assertThat(same).isGreaterThanOrEqualTo((int) Math.ceil(CONCURRENCY * 0.85));
    }

    private int countIdentical(Function<Integer, InferenceRequest> requests) throws Exception {
        List<InferenceRequest> all =
                IntStream.range(0, CONCURRENCY).mapToObj(requests::apply).toList();
        List<String> alone =
                all.stream().map(pool().client()::complete).map(Completion::text).toList();
        List<String> together = Questions.completeAll(pool().client(), all, CONCURRENCY);
        int same = 0;
        for (int i = 0; i < CONCURRENCY; i++) {
            same += alone.get(i).equals(together.get(i)) ? 1 : 0;
        }
        System.out.printf("%d of %d texts are the same alone and together%n", same, CONCURRENCY);
        return same;
    }
}
