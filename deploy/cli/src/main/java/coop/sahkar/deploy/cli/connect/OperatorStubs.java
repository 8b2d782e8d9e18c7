package coop.sahkar.deploy.cli.connect;

import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.AccountsGrpc.AccountsBlockingStub;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.util.concurrent.TimeUnit;

/** Creates authenticated stubs for a coordinator's accounts service. */
public final class OperatorStubs {
    private static final int TIMEOUT_SECONDS = 15;
    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private OperatorStubs() {}

    /**
     * Returns a stub whose deadline starts immediately, so it must be used within seconds.
     *
     * @param secret an operator's API key; empty to send none
     */
    public static AccountsBlockingStub accounts(ManagedChannel channel, String secret) {
        Metadata headers = new Metadata();
        if (!secret.isEmpty()) {
            headers.put(AUTHORIZATION, "Bearer " + secret);
        }
        return AccountsGrpc.newBlockingStub(channel)
                .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
                .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    }
}
