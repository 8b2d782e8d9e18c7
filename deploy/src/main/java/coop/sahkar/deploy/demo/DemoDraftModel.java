package coop.sahkar.deploy.demo;

import coop.sahkar.coordinator.accounts.HostKey;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.worker.gguf.ProgressListener;
import coop.sahkar.worker.store.Publication;
import coop.sahkar.worker.store.PublishOptions;
import coop.sahkar.worker.store.Publisher;
import coop.sahkar.worker.store.StoreException;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A draft model for the model of a demo. */
public final class DemoDraftModel implements AutoCloseable {
    private static final int START_SECONDS = 180;
    private static final int POLL_MILLIS = 50;

    private final Publication publication;

    private DemoDraftModel(Publication publication) {
        this.publication = publication;
    }

    /**
     * Publishes a draft model and waits until it guesses beside the head.
     *
     * @param pool a demo that serves its model
     * @param model a GGUF file
     * @throws DemoException in a sentence, if that fails or takes too long
     */
    public static DemoDraftModel give(DemoPool pool, Path model) throws InterruptedException {
        try {
            PublishOptions options = PublishOptions.local(List.of(pool.address()), pool.time());
            DemoDraftModel draft =
                    new DemoDraftModel(Publisher.publish(model, options, ProgressListener.NONE));
            boolean guesses = false;
            try {
                set(pool, draft.publication.modelId());
                await(pool);
                guesses = true;
                return draft;
            } finally {
                if (!guesses) {
                    draft.close();
                }
            }
        } catch (StoreException | StatusRuntimeException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    private static void set(DemoPool pool, String draftId) {
        ManagedChannel channel = Transport.OPEN.to(pool.address(), PeerRule.COORDINATOR).build();
        try {
            String secret = HostKey.read(pool.folder().resolve("coordinator")).orElse("");
            var _ =
                    OperatorStubs.over(channel, secret)
                            .setDraftModel(
                                    SetDraftModelRequest.newBuilder()
                                            .setModel(pool.modelId())
                                            .setDraftModel(draftId)
                                            .build());
        } finally {
            channel.shutdownNow();
        }
    }

    private static void await(DemoPool pool) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (true) {
            List<ShardReport> shards =
                    pool.workers().stream()
                            .flatMap(worker -> worker.getShardsList().stream())
                            .filter(shard -> shard.getModelId().equals(pool.modelId()))
                            .toList();
            if (shards.stream().anyMatch(shard -> !shard.getDraftModel().isEmpty())) {
                return;
            }
            if (System.nanoTime() > end) {
                throw new DemoException(
                        "No draft model guesses after %d seconds. %s"
                                .formatted(
                                        START_SECONDS,
                                        String.join(
                                                " ",
                                                shards.stream()
                                                        .map(ShardReport::getDraftProblem)
                                                        .toList())));
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    @Override
    public void close() {
        publication.close();
    }
}
