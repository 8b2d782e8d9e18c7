package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.TokenChance;
import java.util.List;
import org.junit.jupiter.api.Test;

class AuditNearTieTest {
    /** The reference chooses 1 narrowly over 2, and then 5 clearly over 6. */
    private static final List<List<TokenChance>> REFERENCE =
            List.of(
                    List.of(logprob(1, -0.7f), logprob(1, -0.7f), logprob(2, -0.9f)),
                    List.of(logprob(5, -0.1f), logprob(5, -0.1f), logprob(6, -3f)));

    private static TokenChance logprob(int token, float value) {
        return TokenChance.newBuilder().setToken(token).setLogProbability(value).build();
    }

    @Test
    void onlyANarrowFirstDifferenceIsExplainedByRounding() {
        assertThat(AuditClient.isNearTie(REFERENCE, List.of(2, 9))).isTrue();
        assertThat(AuditClient.isNearTie(REFERENCE, List.of(1, 6))).isFalse();
        assertThat(AuditClient.isNearTie(REFERENCE, List.of(9, 5))).isFalse();
        assertThat(AuditClient.isNearTie(REFERENCE, List.of(1))).as("a truncated output").isFalse();
    }
}
