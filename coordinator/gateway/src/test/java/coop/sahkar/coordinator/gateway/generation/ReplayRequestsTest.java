package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Resume;
import org.junit.jupiter.api.Test;

class ReplayRequestsTest {
    @Test
    void tokensThatAResumingClientSuppliesCountAgainstNobody() {
        GenerateRequest request =
                GenerateRequest.newBuilder().setResume(Resume.newBuilder().addCommitted(5)).build();

        assertThat(ReplayRequests.isReplayable(request)).isFalse();
    }
}
