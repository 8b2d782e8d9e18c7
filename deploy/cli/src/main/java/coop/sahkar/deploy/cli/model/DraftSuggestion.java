package coop.sahkar.deploy.cli.model;

import coop.sahkar.client.ModelInfo;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.piece.StoreException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Finds a draft model for a model that has just been published, in the pool or in its family. */
final class DraftSuggestion {
    /** A larger draft model takes about as long as it saves. */
    private static final int MIN_SIZE_RATIO = 4;

    /** Models of one family pad their vocabularies differently, by up to this many tokens. */
    private static final int MAX_PADDING = 512;

    /** The smallest member of a family with one tokenizer, and its size at 8 bits. */
    private record Sibling(
            String name, String architecturePrefix, int vocabulary, long megabytes) {}

    private static final List<Sibling> SIBLINGS =
            List.of(
                    new Sibling("SmolLM2-135M-Instruct", "llama", 49_152, 145),
                    new Sibling("Llama-3.2-1B-Instruct", "llama", 128_256, 1_320),
                    new Sibling("Qwen2.5-0.5B-Instruct", "qwen2", 151_936, 530),
                    new Sibling("Qwen3-0.6B", "qwen3", 151_936, 640),
                    new Sibling("Qwen3.5-0.8B", "qwen35", 248_320, 810),
                    new Sibling("gemma-3-270m-it", "gemma3", 262_144, 290));

    /** A published model. */
    record Model(
            String name, String architecture, int vocabulary, long fileBytes, boolean hasDraft) {
        boolean canDraftFor(Model target) {
            // A family's dense and mixture-of-experts models differ in a suffix: qwen3 and
            // qwen3moe.
            return target.architecture.startsWith(architecture)
                    && Math.abs(target.vocabulary - vocabulary) <= MAX_PADDING
                    && fileBytes * MIN_SIZE_RATIO <= target.fileBytes;
        }
    }

    private DraftSuggestion() {}

    /**
     * Returns the advice for the publisher; empty if there is none, or the pool cannot be asked.
     */
    static Optional<String> of(String modelId, List<ModelInfo> pool, ModelsClient manifests)
            throws InterruptedException {
        ModelInfo published =
                pool.stream().filter(model -> model.id().equals(modelId)).findFirst().orElse(null);
        if (published == null) {
            return Optional.empty();
        }
        try {
            List<Model> others = new ArrayList<>();
            for (ModelInfo other : pool) {
                boolean related =
                        published.architecture().startsWith(other.architecture())
                                || other.architecture().startsWith(published.architecture());
                if (related && !other.equals(published) && other.withdrawnAt().isEmpty()) {
                    others.add(describe(other, manifests));
                }
            }
            return of(describe(published, manifests), others);
        } catch (StoreException e) {
            return Optional.empty();
        }
    }

    private static Model describe(ModelInfo model, ModelsClient manifests)
            throws StoreException, InterruptedException {
        return new Model(
                model.name(),
                model.architecture(),
                manifests.manifest(model.id()).vocabulary(),
                model.fileBytes(),
                model.draftModel().isPresent());
    }

    static Optional<String> of(Model published, List<Model> others) {
        if (published.hasDraft) {
            return Optional.empty();
        }
        return others.stream()
                .filter(other -> other.canDraftFor(published))
                .min(Comparator.comparingLong(Model::fileBytes))
                .map(draft -> advice(published, draft, "Run"))
                .or(() ->
                        others.stream()
                                .filter(other -> !other.hasDraft && published.canDraftFor(other))
                                .max(Comparator.comparingLong(Model::fileBytes))
                                .map(target -> advice(target, published, "Run")))
                .or(() ->
                        SIBLINGS.stream()
                                .map(sibling ->
                                        new Model(
                                                sibling.name,
                                                sibling.architecturePrefix,
                                                sibling.vocabulary,
                                                sibling.megabytes * 1_000_000,
                                                false))
                                .filter(sibling -> sibling.canDraftFor(published))
                                .max(
                                        Comparator.comparingInt(
                                                sibling -> sibling.architecture.length()))
                                .map(sibling ->
                                        advice(
                                                published,
                                                sibling,
                                                "Publish a GGUF file of it with --name "
                                                        + sibling.name
                                                        + ", then run")));
    }

    private static String advice(Model target, Model draft, String nextStep) {
        return "%s can draft tokens for %s, which is much faster between distant workers. %s 'sahkar models draft %s %s'."
                .formatted(draft.name, target.name, nextStep, target.name, draft.name);
    }
}
