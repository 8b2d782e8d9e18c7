package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Resume;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ReplayRequestsTest {
    @ParameterizedTest
    @CsvSource({"@anyone, true", "@members ravi, true", "ravi, false", "ravi asha, false"})
    void membersSeeOnlyWhatTheyMayServe(String servedBy, boolean replayable) {
        GenerateRequest request =
                GenerateRequest.newBuilder()
                        .addAllServedBy(List.of(servedBy.split(" ", -1)))
                        .build();

        assertThat(ReplayRequests.isReplayable(request)).isEqualTo(replayable);
    }

    @Test
    void tokensThatAResumingClientSuppliesCountAgainstNobody() {
        GenerateRequest request =
                GenerateRequest.newBuilder().setResume(Resume.newBuilder().addCommitted(5)).build();

        assertThat(ReplayRequests.isReplayable(request)).isFalse();
    }
}
