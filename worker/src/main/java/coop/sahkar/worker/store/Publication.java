package coop.sahkar.worker.store;

import io.grpc.Server;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A published model, served until this is closed if it is served at all. */
public final class Publication implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Publication.class);
    private static final long CLOSE_MILLIS = 2000;

    private final String modelId;
    private final List<String> sources;
    private final boolean alreadyPublished;
    private final String chatProblem;
    private final Optional<String> warning;
    private final Runnable end;

    Publication(
            String modelId,
            List<String> sources,
            boolean alreadyPublished,
            String chatProblem,
            Optional<String> warning,
            @Nullable Server server,
            ModelOrigin.ServedCatalog served,
            ModelOrigin origin) {
        this.modelId = modelId;
        this.sources = List.copyOf(sources);
        this.alreadyPublished = alreadyPublished;
        this.chatProblem = chatProblem;
        this.warning = warning;
        this.end = RunOnce.of(() -> end(server, served, origin));
    }

    /** The model's id, {@code name@digest}. */
    public String modelId() {
        return modelId;
    }

    /** Where the pool was told that the model's bytes can be had. */
    public List<String> sources() {
        return sources;
    }

    /** Whether the pool had it already; its sources were brought up to date then. */
    public boolean alreadyPublished() {
        return alreadyPublished;
    }

    /** Why nobody can chat with the model, in a sentence; empty when all is well. */
    public String chatProblem() {
        return chatProblem;
    }

    /** A warning about tensors that appear to be damaged. */
    public Optional<String> warning() {
        return warning;
    }

    /** Stops serving the model; it stays in the pool. Doing so again does nothing. */
    @Override
    public void close() {
        end.run();
    }

    private static void end(
            @Nullable Server server, ModelOrigin.ServedCatalog served, ModelOrigin origin) {
        try (origin) {
            close(server, served);
        }
    }

    static void close(@Nullable Server server, ModelOrigin.ServedCatalog served) {
        try (served) {
            if (server != null
                    && !server.shutdown().awaitTermination(CLOSE_MILLIS, TimeUnit.MILLISECONDS)) {
                server.shutdownNow();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (IOException e) {
            LOG.debug("closing a published model failed", e);
        }
    }
}
