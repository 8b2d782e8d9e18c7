package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.ModelCard;
import coop.sahkar.model.capacity.ModelSize;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.GgufModel;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.ManifestBuilder;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.ModelSizes;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.PoolStatus;

/**
 * Says how much pool memory a model needs, from its header alone. Printed before the model is read,
 * so that the user does not wait for hours in vain.
 */
public final class MemoryEstimate {
    private MemoryEstimate() {}

    /**
     * Measures an opened model.
     *
     * @param name the name to publish under; empty for the model's default name
     * @throws CommandFailure if no pool could serve the model
     */
    public static Candidate inspect(ModelOrigin origin, String name, String reference) {
        String modelName = name.isEmpty() ? origin.defaultName() : name;
        GgufModel model = origin.model();
        try {
            new ManifestBuilder(model, modelName, "").check();
            ModelSizes sizes = ModelSizes.of(model, origin.projector());
            Metadata metadata = model.metadata();
            String prefix = metadata.text("general.architecture").orElse("") + ".";
            int context =
                    Math.clamp(
                            metadata.integer(prefix + "context_length").orElse(0),
                            1,
                            Integer.MAX_VALUE);
            double usedExperts =
                    (double) metadata.integer(prefix + "expert_used_count").orElse(0)
                            / Math.max(1, metadata.integer(prefix + "expert_count").orElse(0));
            double expertShare =
                    (double)
                                    model.tensors().stream()
                                            .filter(tensor -> tensor.name().contains("_exps."))
                                            .mapToLong(GgufTensor::bytes)
                                            .sum()
                            / model.fileBytes();
            return new Candidate(
                    modelName,
                    reference,
                    model.fileBytes(),
                    ModelCard.of(metadata).licence(),
                    context,
                    ModelSize.of(
                            sizes.footprint(),
                            sizes.splitPoints(),
                            context,
                            1 - expertShare * (1 - usedExperts)));
        } catch (GgufException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /** Describes the estimate for an opened model; see {@link #inspect}. */
    public static String describe(ModelOrigin origin, String name, PoolStatus pool) {
        Candidate model = inspect(origin, name, "");
        return describe(model.size(), model.name(), pool);
    }

    /** A pinned model of the same name is replaced, so its memory counts as free. */
    static String describe(ModelSize size, String name, PoolStatus pool) {
        PoolCapacity capacity = new PoolCapacity(pool);
        String needed =
                "It takes about %s of memory in the pool"
                        .formatted(ByteSizes.formatRoundedUp(size.neededBytes()));
        int workers = capacity.onlineWorkers();
        if (workers == 0) {
            return needed
                    + (pool.getAnonymized()
                            ? "."
                            : ". No worker is connected: the model is ready once workers lend that much.");
        }
        long pinned = capacity.pinnedBytes(name);
        String lent =
                "%s; %s %s%s."
                        .formatted(
                                needed,
                                workers == 1 ? "1 worker lends" : workers + " workers lend",
                                ByteSizes.format(capacity.lentBytes()),
                                pinned == 0
                                        ? ""
                                        : ", of which pinned models keep "
                                                + (pinned < capacity.lentBytes()
                                                        ? ByteSizes.formatRoundedUp(pinned)
                                                        : ByteSizes.format(pinned)));
        long missing = capacity.requiredBytes(name, size.neededBytes()) - capacity.lentBytes();
        if (missing > 0) {
            return "%s It needs %s more.".formatted(lent, ByteSizes.formatRoundedUp(missing));
        }
        return size.unitBytes() > capacity.largestBytes()
                ? "%s The model is ready once a single worker lends %s, which its largest indivisible part needs."
                        .formatted(lent, ByteSizes.formatRoundedUp(size.unitBytes()))
                : lent;
    }
}
