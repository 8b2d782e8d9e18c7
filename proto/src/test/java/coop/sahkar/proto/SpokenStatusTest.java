package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import java.io.IOException;
import java.net.ConnectException;
import org.junit.jupiter.api.Test;

class SpokenStatusTest {
    @Test
    void aConnectionFailureUsesTheOperatingSystemMessage() {
        Throwable refused =
                new ConnectException(
                        "finishConnect(..) failed with error(-111): Connection refused");
        Status status =
                Status.UNAVAILABLE
                        .withDescription("io exception")
                        .withCause(new IOException("127.0.0.1:7311", refused));
        assertThat(SpokenStatus.of(status)).isEqualTo("Connection refused");
    }

    /** For example, a worker's port that was mistaken for a coordinator's. */
    @Test
    void anUnimplementedMethodMeansAnotherKindOfNode() {
        Status status = Status.UNIMPLEMENTED.withDescription("Method not found: sahkar.v1.Pool/S");
        assertThat(SpokenStatus.of(status)).contains("another kind of node");
    }

    @Test
    void usesTheDescriptionOrElseTheStatusCode() {
        assertThat(SpokenStatus.of(Status.NOT_FOUND.withDescription("no such model")))
                .isEqualTo("no such model");
        assertThat(SpokenStatus.of(Status.CANCELLED)).isEqualTo("the call was cancelled");
    }
}
