package coop.sahkar.worker.stage;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.worker.ring.SamplingAdapter;
import org.junit.jupiter.api.Test;

/** Forced tokens are emitted regardless of their probability. */
class ForcedTokensTest {
    @Test
    void forcedTokensApplyOnlyDirectlyAfterThePrompt() {
        Sampling.Forced forced =
                SamplingAdapter.fromWire(
                                SamplingMessage.newBuilder().addForced(7).addForced(8).build())
                        .startingAt(10)
                        .forced();
        assertThat(forced.tokenAt(9)).isEmpty();
        assertThat(forced.tokenAt(10)).hasValue(7);
        assertThat(forced.tokenAt(11)).hasValue(8);
        assertThat(forced.tokenAt(12)).isEmpty();
    }

    @Test
    void forcedTokensMustBeInTheVocabulary() {
        Sampling forced =
                SamplingAdapter.fromWire(SamplingMessage.newBuilder().addForced(7).build());
        assertThat(SamplingAdapter.fromWire(SamplingAdapter.toWire(forced))).isEqualTo(forced);
        assertThat(SamplingAdapter.check(forced, 8)).isEmpty();
        assertThat(SamplingAdapter.check(forced, 7)).isPresent();
    }
}
