package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.UnsafeByteOperations;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.testing.TestDefaults;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class ImageUploadTest implements HeadCall.Receiver {
    private final Map<String, StreamObserver<GenerationEvent>> arrived = new ConcurrentHashMap<>();
    private final List<String> started = new CopyOnWriteArrayList<>();

    private final class Head extends HeadGrpc.HeadImplBase {
        @Override
        public void run(RunRequest request, StreamObserver<GenerationEvent> events) {
            arrived.put(request.getRequest().getModel(), events);
        }
    }

    @Override
    public void onEvent(HeadCall call, GenerationEvent event) {
        started.add(call.workerId());
    }

    @Override
    public void onClose(HeadCall call, Status status) {}

    private HeadCall start(HeadConnection head, String name, long pixelBytes) {
        RunRequest.Builder run = RunRequest.newBuilder();
        run.getRequestBuilder()
                .setModel(name)
                .getChatBuilder()
                .addMessagesBuilder()
                .addImagesBuilder()
                .getPixelsBuilder()
                .setData(UnsafeByteOperations.unsafeWrap(new byte[(int) pixelBytes]));
        HeadCall call = new HeadCall(name, "", this, TestDefaults.TIME);
        call.start(head, run.build(), null);
        call.requestNext();
        return call;
    }

    private void sendFirstEvent(String name) {
        await().until(() -> arrived.get(name), events -> events != null)
                .onNext(GenerationEvent.getDefaultInstance());
        await().until(() -> started.contains(name));
    }

    @Test
    void imagesWaitUntilTheHeadHasTakenEarlierOnesButTextDoesNot() throws Exception {
        Server server =
                NettyServerBuilder.forAddress(
                                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))
                        .maxInboundMessageSize(Limits.MAX_MESSAGE_BYTES)
                        .addService(new Head())
                        .build()
                        .start();
        try (HeadChannels channels = new HeadChannels(Transport.OPEN, TestDefaults.TIME)) {
            HeadConnection head = channels.get("head", "127.0.0.1:" + server.getPort());
            start(head, "large", UploadLimiter.MAX_BYTES);
            HeadCall cancelled = start(head, "cancelled", 1);
            start(head, "small", 1);
            await().until(() -> arrived.containsKey("large"));
            start(head, "text", 0);
            sendFirstEvent("text");
            assertThat(arrived).containsOnlyKeys("large", "text");

            cancelled.cancel("the client has left");
            sendFirstEvent("large");
            sendFirstEvent("small");
            assertThat(arrived).doesNotContainKey("cancelled");
            assertThat(head.uploads().isBusy()).isFalse();
        } finally {
            server.shutdownNow();
        }
    }
}
