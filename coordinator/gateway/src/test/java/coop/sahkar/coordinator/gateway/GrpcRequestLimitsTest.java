package coop.sahkar.coordinator.gateway;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.GetPolicyRequest;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.util.Collections;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GrpcRequestLimitsTest {
    private static final int UNKNOWN_FIELD = 9999;
    private static final int TIMEOUT_MILLIS = 20_000;

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final int port = URI.create(fixture.gateway.url()).getPort();

    @AutoClose("shutdownNow")
    private final ManagedChannel channel =
            NettyChannelBuilder.forAddress("127.0.0.1", port).usePlaintext().build();

    private static GetPolicyRequest padded(int bytes) {
        var padding =
                UnknownFieldSet.Field.newBuilder()
                        .addLengthDelimited(ByteString.copyFrom(new byte[bytes]));
        return GetPolicyRequest.newBuilder()
                .setUnknownFields(
                        UnknownFieldSet.newBuilder()
                                .addField(UNKNOWN_FIELD, padding.build())
                                .build())
                .build();
    }

    @ParameterizedTest
    @ValueSource(strings = {"identity", "gzip"})
    void aMethodThatNeedsNoKeyTakesOnlySmallRequests(String encoding) {
        var accounts = AccountsGrpc.newBlockingStub(channel).withCompression(encoding);

        assertThat(accounts.getPolicy(padded(GatewayLimits.MAX_ADMIN_REQUEST_BYTES / 2)))
                .isEqualTo(accounts.getPolicy(padded(0)));
        assertThatThrownBy(
                        () -> accounts.getPolicy(padded(8 * GatewayLimits.MAX_ADMIN_REQUEST_BYTES)))
                .hasMessage("INVALID_ARGUMENT: The request has more than 262144 bytes.");
    }

    @Test
    void aCallerWithoutPermissionIsRefusedBeforeItsRequestHasArrived() throws IOException {
        String head =
                """
                POST /sahkar.v1.Accounts/SetPolicy HTTP/1.1
                host: 127.0.0.1
                content-type: application/grpc
                content-length: 100000

                """;
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(TIMEOUT_MILLIS);
            socket.getOutputStream().write(head.replace("\n", "\r\n").getBytes(US_ASCII));

            var reply =
                    new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII));
            assertThat(reply.lines().takeWhile(line -> !line.isEmpty()))
                    .anyMatch(header -> header.startsWith("grpc-status:"));
        }
    }

    @Test
    void aRequestOfCountlessEmptyMessagesIsNotParsed() {
        GenerateRequest.Builder request = GenerateRequest.newBuilder().setModel(ScriptedPool.NAME);
        request.getChatBuilder()
                .addAllMessages(
                        Collections.nCopies(
                                GatewayLimits.MAX_GRPC_FIELDS, ChatMessage.getDefaultInstance()));

        assertThatThrownBy(
                        () -> GenerationGrpc.newBlockingStub(channel).countTokens(request.build()))
                .hasMessage("INVALID_ARGUMENT: The request has more than 524288 fields.");
    }

    @Test
    void aCompressedPromptIsServed() {
        fixture.head("a", ScriptedHead.replying("fine"));
        GenerateRequest request =
                GenerateRequest.newBuilder().setModel(ScriptedPool.NAME).setPrompt("Hi").build();

        assertThat(
                        GenerationGrpc.newBlockingStub(channel)
                                .withCompression("gzip")
                                .generate(request))
                .toIterable()
                .anyMatch(event -> event.getDelta().getText().equals("fine"));
    }
}
