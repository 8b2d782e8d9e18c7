package coop.sahkar.coordinator.control.workers;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.accounts.Suspensions;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/** Builds what each donor is told about the pool, from one status. */
final class PoolNotices {
    private static final int MAX_MODELS = 8;
    private static final int MAX_LISTED_MODELS = 64;
    private static final String HIDDEN_NAME = "(name hidden)";

    private final PoolStatus status;
    private final PoolCapacity capacity;
    private final MachineActivities activities;
    private final PoolNotice common;
    private final String namedOutage;
    private final String anonymousOutage;
    private final String lockedOutAnnouncement;
    private final Map<String, Long> lentBytes = new HashMap<>();

    /** By model id, the least memory that other workers would have to lend. */
    private final Map<String, Long> neededBytes = new HashMap<>();

    /** By the id of a leaving worker, the ids of the models that it still holds. */
    private final Map<String, Set<String>> leavingModels = new HashMap<>();

    PoolNotices(String poolName, AccountRegistry accounts, PoolStatus status) {
        String announcement = accounts.moderation().notice();
        this.lockedOutAnnouncement =
                (Suspensions.ofLockedOutMachine(accounts) + " " + announcement).strip();
        this.status = status;
        this.capacity = new PoolCapacity(status);
        this.activities = new MachineActivities(status);
        Optional<ModelCoverage> down = Outages.unavailable(status).stream().findFirst();
        this.namedOutage =
                down.map(model -> model.getExplanation() + Outages.absences(status, true))
                        .orElse("");
        this.anonymousOutage =
                down.map(model ->
                                Wire.fromWire(
                                                        model.getExplanation(),
                                                        model.getExplanationMentionsList())
                                                .anonymized(_ -> HIDDEN_NAME)
                                        + Outages.absences(status, false))
                        .orElse("");
        this.common =
                PoolNotice.newBuilder()
                        .setPoolName(poolName)
                        .setAnnouncement(announcement)
                        .setSoftware(status.getSoftware())
                        .addAllModels(
                                status.getModelsCount() > MAX_LISTED_MODELS
                                        ? List.of()
                                        : status.getModelsList().stream()
                                                .map(ModelCoverage::getModelId)
                                                .toList())
                        .build();
        status.getWorkersList().stream()
                .filter(WorkerStatus::getPresent)
                .forEach(worker ->
                        lentBytes.put(
                                worker.getHello().getWorkerId(), PoolCapacity.lentBytes(worker)));
        for (WorkerStatus worker : status.getWorkersList()) {
            if (worker.getLeaving()) {
                leavingModels.put(
                        worker.getHello().getWorkerId(),
                        worker.getShardsList().stream()
                                .map(ShardReport::getModelId)
                                .collect(Collectors.toSet()));
            }
        }
        status.getModelsList()
                .forEach(model ->
                        neededBytes.put(
                                model.getModelId(),
                                capacity.requiredBytes(
                                        ModelNames.of(model.getModelId()), model.getMinBytes())));
    }

    /**
     * Returns one worker's notice. A guest's worker learns no names.
     *
     * @param lastCopies the ids of the models of which only this worker has some layers
     */
    PoolNotice of(String workerId, WorkerStandings standings, Set<String> lastCopies) {
        long others = capacity.lentBytes() - lentBytes.getOrDefault(workerId, 0L);
        List<String> dependent =
                status.getModelsList().stream()
                        .filter(model ->
                                model.getState() != ModelState.MODEL_STATE_UNAVAILABLE
                                        && !model.getNameIsTaken())
                        .filter(model ->
                                others < neededBytes.getOrDefault(model.getModelId(), 0L)
                                        ? !model.getHasSpare()
                                        : lastCopies.contains(model.getModelId())
                                                && !model.getCopy().getComplete())
                        .map(model -> ModelNames.of(model.getModelId()))
                        .limit(MAX_MODELS)
                        .toList();
        PoolNotice.Builder notice =
                common.toBuilder()
                        .setOutage(standings.isStranger(workerId) ? anonymousOutage : namedOutage)
                        .addAllDependentModels(dependent)
                        .setActivity(
                                activities.of(workerId, standings.isLockedOut(workerId)).text());
        if (standings.isLockedOut(workerId)) {
            notice.setAnnouncement(lockedOutAnnouncement);
        }
        Set<String> leftModels = leavingModels.get(workerId);
        if (leftModels != null) {
            addReplacements(notice, leftModels);
        }
        return notice.build();
    }

    /** Any shard of those models counts, since a replacement may need other boundaries. */
    private void addReplacements(PoolNotice.Builder notice, Set<String> modelIds) {
        for (WorkerStatus worker : status.getWorkersList()) {
            for (ShardReport shard : worker.getShardsList()) {
                if (!worker.getPresent() || !modelIds.contains(shard.getModelId())) {
                    continue;
                }
                if (shard.getState() == ShardState.SHARD_STATE_FETCHING) {
                    long remaining = Math.max(0, shard.getBytesTotal() - shard.getBytesDone());
                    notice.setReplacementBytes(notice.getReplacementBytes() + remaining);
                } else if (shard.getState() == ShardState.SHARD_STATE_LOADING) {
                    notice.setReplacementLoading(true);
                }
            }
        }
    }
}
