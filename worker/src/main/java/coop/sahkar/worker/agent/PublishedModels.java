package coop.sahkar.worker.agent;

import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.worker.agent.host.TokenizerLoader;
import coop.sahkar.worker.external.PoolModels;
import coop.sahkar.worker.stage.StageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Gets the pool's models for an external engine from the coordinators. */
record PublishedModels(Supplier<ModelsClient> coordinators, TokenizerLoader tokenizers)
        implements PoolModels {

    private interface Call<T> {
        T run() throws IOException, StoreException, StageException, InterruptedException;
    }

    @Override
    public List<String> ids() throws IOException, InterruptedException {
        return call(() -> coordinators.get().list()).stream()
                .filter(model -> !model.getEncoder())
                .map(ModelStatus::getModelId)
                .toList();
    }

    @Override
    public GgufManifest manifest(String modelId) throws IOException, InterruptedException {
        return call(() -> coordinators.get().manifest(modelId));
    }

    @Override
    public boolean isPublishedFile(String modelId, Path file)
            throws IOException, InterruptedException {
        return call(() -> TokenizerLoader.isPublishedFile(encoded(modelId), file));
    }

    @Override
    public Tokenizer tokenizer(String modelId, Optional<Path> file)
            throws IOException, InterruptedException {
        Manifest manifest = call(() -> encoded(modelId));
        Optional<TokenizerLoader.Loaded> local =
                file.isEmpty()
                        ? Optional.empty()
                        : call(() -> tokenizers.loadFrom(manifest, file.get()));
        TokenizerLoader.Loaded loaded =
                local.isPresent() ? local.get() : call(() -> tokenizers.load(manifest));
        return new Tokenizer(loaded.vocabulary(), loaded.chatTemplate(), loaded::close);
    }

    private Manifest encoded(String modelId) throws StoreException, InterruptedException {
        return coordinators.get().encodedManifest(modelId);
    }

    private static <T> T call(Call<T> call) throws IOException, InterruptedException {
        try {
            return call.run();
        } catch (StoreException | StageException e) {
            throw new IOException(e.getMessage(), e);
        }
    }
}
