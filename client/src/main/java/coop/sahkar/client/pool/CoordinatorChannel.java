package coop.sahkar.client.pool;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.stub.MetadataUtils;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** A lazily connected gRPC channel to one coordinator. */
record CoordinatorChannel(CoordinatorAddress address, ManagedChannel channel) {
    /** The keep-alive ping interval of an idle connection with a call in progress. */
    private static final int KEEP_ALIVE_SECONDS = 20;

    /** The connection is closed if a ping is not acknowledged within this time. */
    private static final int KEEP_ALIVE_TIMEOUT_SECONDS = 10;

    private static final Metadata.Key<String> AUTHORIZATION =
            Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

    private static final int CLOSE_TIMEOUT_SECONDS = 2;

    /**
     * Creates the channel without connecting.
     *
     * @param key the API key sent with every call; empty for none
     * @param transport plaintext or TLS
     */
    static CoordinatorChannel create(
            CoordinatorAddress address,
            Duration connectTimeout,
            String key,
            Transport transport,
            Time time) {
        long connectMillis = time.stretch(Math.min(connectTimeout.toMillis(), Integer.MAX_VALUE));
        ManagedChannel channel =
                transport
                        .secure(
                                NettyChannelBuilder.forAddress(address.host(), address.port()),
                                PeerRule.COORDINATOR)
                        .withOption(
                                ChannelOption.CONNECT_TIMEOUT_MILLIS,
                                (int) Math.min(connectMillis, Integer.MAX_VALUE))
                        .keepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS)
                        .keepAliveTimeout(
                                time.stretch(KEEP_ALIVE_TIMEOUT_SECONDS), TimeUnit.SECONDS)
                        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers(key)))
                        .build();
        return new CoordinatorChannel(address, channel);
    }

    private static Metadata headers(String key) {
        Metadata headers = new Metadata();
        if (!key.isEmpty()) {
            headers.put(AUTHORIZATION, "Bearer " + key);
        }
        return headers;
    }

    void close() {
        channel.shutdownNow();
        try {
            channel.awaitTermination(CLOSE_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
