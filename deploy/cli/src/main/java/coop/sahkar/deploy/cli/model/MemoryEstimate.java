package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.function.Consumer;

/**
 * Says how a model would run in the pool, from its header alone. Printed before the model is read,
 * so that the user does not wait for hours in vain.
 */
public final class MemoryEstimate {
    private MemoryEstimate() {}

    /**
     * Builds an opened model's manifest without reading its weights.
     *
     * @param name the name to publish under; empty for the model's default name
     * @throws CommandFailure if no pool could serve the model
     */
    public static GgufManifest inspect(ModelOrigin origin, String name) {
        try {
            GgufManifest manifest =
                    new ManifestBuilder(
                                    origin.model(),
                                    name.isEmpty() ? origin.defaultName() : name,
                                    "")
                            .buildWithoutDigests();
            return origin.withSidecars(manifest);
        } catch (GgufException e) {
            throw new CommandFailure(ExitCode.FAILED, String.valueOf(e.getMessage()), e);
        }
    }

    /**
     * Asks the pool's planner about an opened model, and reports the result; see {@link #inspect}.
     */
    static void report(
            ModelOrigin origin,
            String name,
            boolean withoutDraft,
            PoolOptions pool,
            Consumer<String> note) {
        GgufManifest manifest = inspect(origin, name);
        FitClient client = FitClient.ofPublisher(pool, note);
        note.accept(describe(client.fit(manifest, 0), client.status(), withoutDraft));
    }

    /**
     * Describes a model that is about to be published.
     *
     * @throws CommandFailure if no online worker knows its architecture
     */
    public static String describe(ModelFit fit, PoolStatus pool, boolean withoutDraft) {
        if (fit.getUnknownArchitecture()) {
            throw new CommandFailure(
                    ExitCode.FAILED, fit.getShortfall() + " Then publish the model again.");
        }
        return (fit.getUntested() ? FitTable.untested(fit) + " " : "")
                + memory(fit, pool)
                + (withoutDraft ? "" : FitTable.draftModel(fit));
    }

    /** A pinned model of the same name is replaced, so its memory counts as free. */
    private static String memory(ModelFit fit, PoolStatus pool) {
        PoolCapacity capacity = new PoolCapacity(pool);
        String needed =
                "It takes about %s of memory in the pool with a context of %d tokens"
                        .formatted(
                                ByteSizes.formatRoundedUp(fit.getNeededBytes()),
                                fit.getWantedContext());
        int workers = capacity.onlineWorkers();
        if (workers == 0) {
            return needed
                    + (pool.getAnonymized()
                            ? "."
                            : ". No worker is connected: the model is ready once workers lend that much.");
        }
        if (capacity.lentBytes() == 0
                && pool.getWorkersList().stream()
                        .anyMatch(worker -> worker.getHello().getLendsEngine())) {
            return needed + ", or none if a member's engine serves it.";
        }
        long pinned = capacity.pinnedBytes(fit.getName());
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
        return lent + verdict(fit) + speeds(fit);
    }

    private static String verdict(ModelFit fit) {
        String missing = ByteSizes.formatRoundedUp(fit.getMissingBytes());
        if (fit.getContextTokens() == 0) {
            return fit.getMemorySuffices()
                    ? " " + fit.getShortfall()
                    : " It needs %s more.".formatted(missing);
        }
        return fit.getContextTokens() < fit.getWantedContext()
                ? " It gets a context of only %d tokens until workers lend %s more."
                        .formatted(fit.getContextTokens(), missing)
                : "";
    }

    private static String speeds(ModelFit fit) {
        if (fit.getTokensPerSecond() == 0) {
            return "";
        }
        return " %s about %s tokens/s, %s for a first turn of %d tokens, and %s for the download."
                .formatted(
                        fit.getAddedDonors() > 0
                                ? "With %s like these, expect"
                                        .formatted(FitTable.donors(fit, "more "))
                                : "Expect",
                        FitTable.speed(fit),
                        FitTable.duration(fit.getFirstTurnSeconds()),
                        fit.getFirstTurnTokens(),
                        FitTable.duration(fit.getDownloadSeconds()));
    }

    /** Explains a context that is shorter than the wanted one. */
    static String reducedContext(ModelCoverage model) {
        return "Its context is %d tokens instead of %d, which need %s more memory."
                .formatted(
                        model.getContextLength(),
                        model.getWantedContext(),
                        ByteSizes.formatRoundedUp(model.getContextMissingBytes()));
    }
}
