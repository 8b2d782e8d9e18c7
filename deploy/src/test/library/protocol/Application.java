import coop.sahkar.client.*;
import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.*;
import io.grpc.*;
import io.grpc.stub.MetadataUtils;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/** Uses gRPC beside the client. Arguments: a plaintext address, a TLS address, and its ca.pem. */
public class Application {
    public static void main(String[] args) throws Exception {
        var headers = new Metadata();
        headers.put(
                Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER),
                "Bearer " + System.getenv("POOL_KEY"));
        var withKey = MetadataUtils.newAttachHeadersInterceptor(headers);

        var channel =
                ManagedChannelBuilder.forTarget(args[0]).usePlaintext().intercept(withKey).build();
        var models =
                ModelsGrpc.newBlockingStub(channel).list(ListModelsRequest.getDefaultInstance());
        System.out.println("stub: " + models.getModelsCount() + " models");
        channel.shutdownNow();

        // Only the interceptor has the key.
        var pool =
                PoolProvider.at(
                        "pool",
                        List.of(CoordinatorAddress.parse(args[1])),
                        Duration.ofSeconds(30),
                        "",
                        Transport.trusting(Path.of(args[2])).withInterceptor(withKey));
        try (var client = InferenceClient.builder().providers(pool).build()) {
            System.out.println("client: " + client.models().size() + " models");
            var options = GenerationOptions.builder().temperature(0).maxTokens(4).build();
            var completion =
                    client.complete(InferenceRequest.ask("chat", "I boil an egg.").with(options));
            System.out.println("tokens: " + completion.usage().completionTokens());
        }
    }
}
