package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.client.Completion;
import coop.sahkar.client.InferenceRequest;
import coop.sahkar.proto.HiddenCodec;
import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Many requests at once: each gets what it would get alone. */
class CrowdIT extends WithPool {
    private static final int TOGETHER = 24;

    /** Exactness is under test, so the links must not round. */
    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(STAGES, List.of(HiddenCodec.F32));
    }

    @Test
    void manyTogetherGetWhatEachGetsAlone() throws Exception {
        int same = compare(i -> Questions.brief(pool().model(), Questions.different(i)));
        // The width of a batch changes the last bits of floats, and so, now and then, a near tie.
        assertThat(same).isGreaterThanOrEqualTo((int) Math.ceil(TOGETHER * 0.95));
    }

    @Test
    void aSeedGivesTheSameTextAloneAndInACrowd() throws Exception {
        int same = compare(i -> Questions.sampled(pool().model(), Questions.different(i), i));
        assertThat(same).isGreaterThanOrEqualTo((int) Math.ceil(TOGETHER * 0.85));
    }

    private int compare(Function<Integer, InferenceRequest> requests) throws Exception {
        List<InferenceRequest> all =
                IntStream.range(0, TOGETHER).mapToObj(requests::apply).toList();
        List<String> alone =
                all.stream().map(pool().client()::complete).map(Completion::text).toList();
        List<String> together = Questions.askAll(pool().client(), all, TOGETHER);
        int same = 0;
        for (int i = 0; i < TOGETHER; i++) {
            same += alone.get(i).equals(together.get(i)) ? 1 : 0;
        }
        System.out.printf("%d of %d texts are the same alone and together%n", same, TOGETHER);
        return same;
    }
}
