package coop.sahkar.deploy.server.demo;

import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.model.store.publish.Publication;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import coop.sahkar.proto.v1.ShardReport;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Sets up a draft model for speculative decoding in a demo pool. */
public final class DemoDraftModel implements AutoCloseable {
    private static final int START_SECONDS = 180;
    private static final int POLL_MILLIS = 50;

    private final Publication publication;

    private DemoDraftModel(Publication publication) {
        this.publication = publication;
    }

    /**
     * Publishes a draft model and waits until the head has loaded it.
     *
     * @param pool a demo pool that already serves its model
     * @param model a GGUF file
     * @throws DemoException on failure or timeout
     */
    public static DemoDraftModel publish(DemoPool pool, Path model) throws InterruptedException {
        try {
            PublishOptions options = PublishOptions.local(List.of(pool.address()), pool.time());
            DemoDraftModel draft =
                    new DemoDraftModel(Publisher.publish(model, options, ProgressListener.NONE));
            boolean loaded = false;
            try {
                setDraftModel(pool, draft.publication.modelId());
                awaitLoaded(pool);
                loaded = true;
                return draft;
            } finally {
                if (!loaded) {
                    draft.close();
                }
            }
        } catch (StoreException | StatusRuntimeException e) {
            throw new DemoException(String.valueOf(e.getMessage()), e);
        }
    }

    private static void setDraftModel(DemoPool pool, String draftId) {
        SetDraftModelRequest request =
                SetDraftModelRequest.newBuilder()
                        .setModel(pool.modelId())
                        .setDraftModel(draftId)
                        .build();
        var _ = pool.asOperator(accounts -> accounts.setDraftModel(request));
    }

    private static void awaitLoaded(DemoPool pool) throws InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (true) {
            List<ShardReport> shards =
                    pool.workers().stream()
                            .flatMap(worker -> worker.getShardsList().stream())
                            .filter(shard -> shard.getModelId().equals(pool.modelId()))
                            .toList();
            if (shards.stream().anyMatch(shard -> !shard.getDraftModel().isEmpty())) {
                return;
            }
            if (System.nanoTime() > deadline) {
                throw new DemoException(
                        "The draft model was not loaded within %d seconds. %s"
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
