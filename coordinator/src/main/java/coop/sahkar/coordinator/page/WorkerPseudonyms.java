package coop.sahkar.coordinator.page;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Replaces worker names with opaque pseudonyms. A pseudonym is stable while this coordinator runs,
 * so that viewers can follow a worker.
 */
public final class WorkerPseudonyms {
    private static final int PSEUDONYM_BYTES = 4;

    private static final Pattern ADDRESS =
            Pattern.compile(
                    "\\b\\w+://\\S*[\\w/]|(?:\\b[\\w.-]+|\\[[\\w:.%]+]):\\d{2,5}\\b(?! UTC)");
    private static final Pattern WORD = Pattern.compile("[\\w.-]*[\\w-]");

    private final HmacSecret secret;

    /**
     * Creates pseudonyms keyed by a secret.
     *
     * @param secret generated at each start; without it, names could be found by brute force
     */
    public WorkerPseudonyms(HmacSecret secret) {
        this.secret = secret;
    }

    /** Returns a worker's pseudonym: eight hexadecimal digits. */
    public String pseudonym(String workerId) {
        byte[] hash = secret.newMac().doFinal(workerId.getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().formatHex(hash, 0, PSEUDONYM_BYTES);
    }

    /** Returns the worker's name or its pseudonym, depending on the viewer's visibility. */
    public String displayName(String workerId, PageVisibility visibility) {
        return visibility == PageVisibility.NAMES ? workerId : pseudonym(workerId);
    }

    /** Returns a message without addresses and without the ids of these workers. */
    public String redact(String text, Set<String> workerIds) {
        return WORD.matcher(ADDRESS.matcher(text).replaceAll("(address hidden)"))
                .replaceAll(word ->
                        workerIds.contains(word.group()) ? pseudonym(word.group()) : word.group());
    }

    /** Returns the status without worker names, addresses, or messages that may contain them. */
    public PoolStatus redact(PoolStatus status) {
        PoolStatus.Builder redacted = status.toBuilder();
        for (WorkerStatus.Builder worker : redacted.getWorkersBuilderList()) {
            var hello = worker.getHelloBuilder();
            hello.setWorkerId(pseudonym(hello.getWorkerId()))
                    .clearEndpoint()
                    .clearOwner()
                    .clearName();
            worker.clearTerms();
            worker.getLatenciesBuilderList()
                    .forEach(peer -> peer.setWorkerId(pseudonym(peer.getWorkerId())));
            worker.getShardsBuilderList()
                    .forEach(shard ->
                            shard.clearFailure().clearDraftProblem().clearProjectorProblem());
            for (var shard : worker.getAssignedBuilderList()) {
                shard.clearSources();
                if (shard.hasDraft()) {
                    shard.getDraftBuilder().clearSources();
                }
            }
        }
        for (RepairStatus.Builder repair : redacted.getRepairsBuilder().getLastBuilderList()) {
            var lost = repair.getLostWorkersList().stream().map(this::pseudonym).toList();
            repair.clearLostWorkers().addAllLostWorkers(lost).clearCause();
        }
        for (var model : redacted.getModelsBuilderList()) {
            if (!model.getCopy().getProblem().isEmpty()) {
                model.getCopyBuilder().setProblem("the coordinator's log has the reason");
            }
        }
        redacted.getAuditsBuilder().clearLastOpen();
        return redacted.build();
    }
}
