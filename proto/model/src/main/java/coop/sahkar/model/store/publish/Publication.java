package coop.sahkar.model.store.publish;

import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.store.piece.RunOnce;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A published model. If this process serves the model, it does so until this object is closed. */
public final class Publication implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Publication.class);

    private final String modelId;
    private final List<String> sources;
    private final boolean alreadyPublished;
    private final String chatTemplate;
    private final Metadata metadata;
    private final Optional<String> warning;
    private final boolean relayed;
    private final Runnable onClose;

    Publication(
            String modelId,
            List<String> sources,
            boolean alreadyPublished,
            String chatTemplate,
            Optional<String> warning,
            @Nullable PublisherServer server,
            ModelOrigin.ServedCatalog served,
            ModelOrigin origin) {
        this.modelId = modelId;
        this.sources = List.copyOf(sources);
        this.alreadyPublished = alreadyPublished;
        this.chatTemplate = chatTemplate;
        this.metadata = origin.model().metadata();
        this.warning = warning;
        this.relayed = server != null && server.isRelayed();
        this.onClose = RunOnce.of(() -> shutDown(server, served, origin));
    }

    /** The model's id, {@code name@digest}. */
    public String modelId() {
        return modelId;
    }

    /** The download addresses that were registered with the pool. */
    public List<String> sources() {
        return sources;
    }

    /** True if the pool already had the model, in which case its sources were updated. */
    public boolean alreadyPublished() {
        return alreadyPublished;
    }

    /** The chat template that a publisher supplied, now or earlier; empty if none did. */
    public String chatTemplate() {
        return chatTemplate;
    }

    public Metadata metadata() {
        return metadata;
    }

    /** A warning about tensors that appear to be damaged. */
    public Optional<String> warning() {
        return warning;
    }

    /** True if workers can download from this process through a coordinator's relay. */
    public boolean isRelayed() {
        return relayed;
    }

    /** Stops serving the model, which remains published. Idempotent. */
    @Override
    public void close() {
        onClose.run();
    }

    private static void shutDown(
            @Nullable PublisherServer server,
            ModelOrigin.ServedCatalog served,
            ModelOrigin origin) {
        try (origin) {
            close(server, served);
        }
    }

    static void close(@Nullable PublisherServer server, ModelOrigin.ServedCatalog served) {
        try (served) {
            if (server != null) {
                server.close();
            }
        } catch (IOException e) {
            LOG.debug("closing a published model failed", e);
        }
    }
}
