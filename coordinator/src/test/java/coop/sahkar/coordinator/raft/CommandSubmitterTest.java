package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.state.command.LogUnavailableException;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.junit.jupiter.api.Test;

class CommandSubmitterTest {
    /** Donors see this message when their worker cannot register. */
    @Test
    void theNoQuorumMessageHidesRatisInternals() {
        CompletableFuture<RaftClientReply> closed =
                CompletableFuture.failedFuture(new AlreadyClosedException("SlidingWindow$Client"));
        assertThatThrownBy(
                        () -> CommandSubmitter.await(closed, new CompletableFuture<>(), 1000, 1000))
                .isInstanceOf(LogUnavailableException.class)
                .hasMessageContaining("have no quorum")
                .hasMessageNotContainingAny("SlidingWindow", "apache");
    }
}
