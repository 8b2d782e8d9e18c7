package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.state.DraftChoice;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.SetDraftModelReply;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Who may set a draft model for speculative decoding, and how models are named in that request. */
class DraftModelTest {
    private static final ModelManifest LARGE = Fixtures.model("large", 6);
    private static final ModelManifest SMALL = Fixtures.model("small", 2);

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final ManagedChannel channel =
            NettyChannelBuilder.forAddress("127.0.0.1", fixture.gateway.port())
                    .usePlaintext()
                    .build();

    @BeforeEach
    void publish() {
        for (ModelManifest model : List.of(LARGE, SMALL)) {
            fixture.pool.log.propose(new PublishModel(model, List.of("http://h/f"), 0, 1));
        }
    }

    @AfterEach
    void close() {
        channel.shutdownNow();
    }

    @Test
    void operatorSetsAndClearsTheDraftModel() {
        fixture.pool.log.raiseFeatureLevel();
        SetDraftModelReply set = set(ScriptedPool.HOST_KEY, "large", "small");
        assertThat(set.getModelId()).isEqualTo(LARGE.id());
        assertThat(set.getDraftModelId()).isEqualTo(SMALL.id());
        assertThat(drafts()).containsExactly(SMALL.id(), "");
        assertThatThrownBy(() -> set(ScriptedPool.HOST_KEY, "large", "smal"))
                .hasMessageContaining("No such model is published");
        assertThatThrownBy(() -> set(ScriptedPool.HOST_KEY, "small", "large"))
                .hasMessageMatching("INVALID_ARGUMENT: large has .* must be the smaller one.*\\.");
        assertThat(set(ScriptedPool.HOST_KEY, LARGE.id(), "").getDraftModelId()).isEmpty();
        assertThat(drafts()).containsExactly(DraftChoice.NONE, "");
    }

    @Test
    void settingItRequiresAnOperator() {
        fixture.pool.log.raiseFeatureLevel();
        assertThatThrownBy(() -> set("none", "large", "small"))
                .hasMessageStartingWith("PERMISSION_DENIED: Only an operator sets a draft model");
        assertThat(drafts()).containsExactly("", "");
    }

    private SetDraftModelReply set(String key, String model, String draft) {
        Metadata headers = new Metadata();
        headers.put(
                Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER),
                "Bearer " + key);
        return AccountsGrpc.newBlockingStub(channel)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                .setDraftModel(
                        SetDraftModelRequest.newBuilder()
                                .setModel(model)
                                .setDraftModel(draft)
                                .build());
    }

    /** The draft model ids of the large and the small model. */
    private List<String> drafts() {
        return fixture.pool.log.state().models().values().stream()
                .map(ModelRecord::draftModelId)
                .toList();
    }
}
