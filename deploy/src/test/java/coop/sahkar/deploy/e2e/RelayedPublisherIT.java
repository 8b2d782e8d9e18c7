package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.deploy.demo.Distribution;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.ring.RingOptions;
import coop.sahkar.worker.store.publish.Publication;
import coop.sahkar.worker.store.publish.PublishOptions;
import coop.sahkar.worker.store.publish.Publisher;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Workers download from a publisher that accepts no connections. */
class RelayedPublisherIT {
    /** Every address 127.x.y.z is this machine, but the publisher listens on 127.0.0.1 only. */
    private static final String UNREACHABLE = "127.0.0.2";

    @TempDir private Path scratch = Path.of("");

    @Test
    void aPublisherThatKnowsOneCoordinatorIsRelayedByAll() throws Exception {
        try (InProcessPool pool = InProcessPool.start(scratch, ManualTime.START)) {
            pool.addCoordinator("second");
            pool.startWorkers(2, RingOptions.REMOTE_CODECS);
            PublishOptions options = unreachable(pool, pool.gateways().getLast()).withMinStages(2);
            try (Publication publication =
                    Publisher.publish(
                            Distribution.bundledModel(), options, ProgressListener.NONE)) {
                assertThat(publication.isRelayed()).isTrue();
                pool.awaitServed(publication.modelId());
            }
        }
    }

    private static PublishOptions unreachable(InProcessPool pool, String coordinator) {
        return PublishOptions.local(List.of(coordinator), pool.time())
                .withBind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), UNREACHABLE);
    }
}
