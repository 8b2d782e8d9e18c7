package coop.sahkar.coordinator.gateway.page;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Mention;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelLayout;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Replaces worker names with opaque pseudonyms. A pseudonym is the same at every coordinator and
 * after a restart, so that viewers can follow a worker.
 */
public final class WorkerPseudonyms {
    private static final int PSEUDONYM_BYTES = 4;

    private static final String FOR_MEMBERS = "members can see the reason";

    private final Supplier<HmacSecret> secret;
    private final Set<String> own;

    /**
     * Creates pseudonyms keyed by a secret.
     *
     * @param secret supplies the pool's key; without it, names could be found by brute force
     */
    public WorkerPseudonyms(Supplier<HmacSecret> secret) {
        this(secret, Set.of());
    }

    private WorkerPseudonyms(Supplier<HmacSecret> secret, Set<String> own) {
        this.secret = secret;
        this.own = own;
    }

    /** Returns the pseudonyms for a guest, to whom the guest's own workers keep their names. */
    public WorkerPseudonyms except(Set<String> ownWorkers) {
        return new WorkerPseudonyms(secret, ownWorkers);
    }

    /** Returns a worker's pseudonym: eight hexadecimal digits. */
    public String pseudonym(String workerId) {
        if (own.contains(workerId)) {
            return workerId;
        }
        byte[] hash = secret.get().newMac().doFinal(workerId.getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().formatHex(hash, 0, PSEUDONYM_BYTES);
    }

    /** Returns the worker's name or its pseudonym, depending on the viewer's visibility. */
    public String displayName(String workerId, PageVisibility visibility) {
        return visibility == PageVisibility.NAMES ? workerId : pseudonym(workerId);
    }

    /** Returns a message with labels instead of worker ids, and without workers' own reports. */
    public String redact(MarkedText text) {
        return text.anonymized(this::pseudonym);
    }

    private String redact(String text, List<Mention> mentions) {
        return redact(Wire.fromWire(text, mentions));
    }

    /** Returns a model's status without worker names and sources. */
    public ModelStatus redact(ModelStatus model) {
        return model.toBuilder()
                .setExplanation(redact(model.getExplanation(), model.getExplanationMentionsList()))
                .clearExplanationMentions()
                .clearSources()
                .build();
    }

    /** Returns a model's coverage without worker names, or messages that may contain them. */
    public ModelCoverage redact(ModelCoverage model) {
        ModelCoverage.Builder redacted =
                model.toBuilder()
                        .setExplanation(
                                redact(model.getExplanation(), model.getExplanationMentionsList()))
                        .clearExplanationMentions()
                        .setFault(model.getFault().isEmpty() ? "" : FOR_MEMBERS);
        if (model.hasLayout()) {
            ModelLayout.Builder layout = redacted.getLayoutBuilder().clearEssentialWorkers();
            model.getLayout()
                    .getEssentialWorkersList()
                    .forEach(id -> layout.addEssentialWorkers(pseudonym(id)));
            Stream.of(
                            layout.getStagesBuilderList(),
                            layout.getSparesBuilderList(),
                            layout.getNextBuilderList())
                    .flatMap(List::stream)
                    .forEach(stage -> stage.setWorkerId(pseudonym(stage.getWorkerId())));
        }
        if (!model.getLoadTest().getFailure().isEmpty()) {
            redacted.getLoadTestBuilder().setFailure(FOR_MEMBERS);
        }
        if (model.hasCopy()) {
            redacted.getCopyBuilder().clearFile();
        }
        if (!model.getCopy().getProblem().isEmpty()) {
            redacted.getCopyBuilder().setProblem("the coordinator's log has the reason");
        }
        return redacted.build();
    }

    /** Returns the status without worker names, addresses, or messages that may contain them. */
    public PoolStatus redact(PoolStatus status) {
        PoolStatus.Builder redacted = status.toBuilder().clearCoordinators();
        redacted.getWorkersBuilderList().forEach(this::redact);
        for (RepairStatus.Builder repair : redacted.getRepairsBuilder().getLastBuilderList()) {
            var lost = repair.getLostWorkersList().stream().map(this::pseudonym).toList();
            repair.clearLostWorkers().addAllLostWorkers(lost).clearCause();
        }
        redacted.clearModels()
                .addAllModels(status.getModelsList().stream().map(this::redact).toList());
        redacted.getAuditsBuilder().clearLastOpen();
        return redacted.build();
    }

    /** Returns the viewer's own workers, without what they know about others. */
    public List<WorkerStatus> ownWorkers(PoolStatus status) {
        return status.getWorkersList().stream()
                .filter(worker -> own.contains(worker.getHello().getWorkerId()))
                .map(worker -> redact(worker.toBuilder()).build())
                .toList();
    }

    private WorkerStatus.Builder redact(WorkerStatus.Builder worker) {
        worker.getLatenciesBuilderList()
                .forEach(peer -> peer.setWorkerId(pseudonym(peer.getWorkerId())));
        AddressRedactor.clearSources(worker);
        var hello = worker.getHelloBuilder();
        if (own.contains(hello.getWorkerId())) {
            return worker;
        }
        hello.setWorkerId(pseudonym(hello.getWorkerId())).clearEndpoint().clearOwner().clearName();
        worker.clearTerms()
                .clearExcludedWith()
                .clearStoredBytes()
                .setExcluded(worker.getExcluded().isEmpty() ? "" : FOR_MEMBERS);
        if (!worker.getChecks().getDispute().isEmpty()) {
            worker.getChecksBuilder().setDispute(FOR_MEMBERS);
        }
        Stream.concat(
                        worker.getShardsBuilderList().stream(),
                        worker.getPrefetchesBuilderList().stream())
                .forEach(WorkerPseudonyms::clearReports);
        return worker;
    }

    /** A worker's own words may hold any name, address or path. */
    private static void clearReports(ShardReport.Builder shard) {
        shard.clearFailure().clearDraftProblem().clearProjectorProblem();
        if (shard.hasLoadTest()) {
            shard.getLoadTestBuilder().clearFailure();
        }
    }
}
