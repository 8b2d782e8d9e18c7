package coop.sahkar.deploy.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.proto.v1.GetEntriesRequest;
import coop.sahkar.proto.v1.GetEntriesResponse;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class RecordDownloaderTest {
    /** Rate-limits the first call, and then always returns two entries. */
    private static final class LimitedRecord extends PublicRecordGrpc.PublicRecordImplBase {
        private final AtomicInteger calls = new AtomicInteger();

        @Override
        public void getEntries(GetEntriesRequest request, StreamObserver<GetEntriesResponse> out) {
            if (calls.getAndIncrement() == 0) {
                out.onError(Status.RESOURCE_EXHAUSTED.asRuntimeException());
            } else {
                out.onNext(GetEntriesResponse.newBuilder().addEntries("a").addEntries("b").build());
                out.onCompleted();
            }
        }
    }

    @Test
    void waitsOutARateLimitAndRefusesEntriesBeyondTheCheckpoint() throws IOException {
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .addService(new LimitedRecord())
                        .build()
                        .start();
        ManagedChannel channel =
                ManagedChannelBuilder.forAddress("127.0.0.1", server.getPort())
                        .usePlaintext()
                        .build();
        try {
            RecordDownloader downloader = new RecordDownloader(channel, "");

            assertThat(downloader.entries(0, 2)).containsExactly("a", "b");
            assertThatThrownBy(() -> downloader.entries(0, 1)).hasMessageContaining("too many");
        } finally {
            channel.shutdownNow();
            server.shutdownNow();
        }
    }
}
