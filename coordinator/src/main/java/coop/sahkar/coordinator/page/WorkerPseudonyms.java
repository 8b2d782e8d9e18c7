package coop.sahkar.coordinator.page;

import coop.sahkar.coordinator.HmacSecret;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;

/**
 * Calls machines by labels from which nobody learns their names. A machine keeps its label while
 * this coordinator runs, so that who looks can follow it.
 */
public final class WorkerPseudonyms {
    private static final int LABEL_BYTES = 4;

    private final HmacSecret secret;

    /**
     * @param secret drawn at each start; without it a name could be tried out
     */
    public WorkerPseudonyms(HmacSecret secret) {
        this.secret = secret;
    }

    /** A machine's label, eight hexadecimal digits. */
    public String label(String workerId) {
        byte[] hash = secret.mac().doFinal(workerId.getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().formatHex(hash, 0, LABEL_BYTES);
    }

    /** What somebody who sees this much calls a machine. */
    public String seen(String workerId, PageVisibility sight) {
        return sight == PageVisibility.NAMES ? workerId : label(workerId);
    }

    /** A status without names, addresses, and sentences in which they may stand. */
    public PoolStatus hidden(PoolStatus status) {
        PoolStatus.Builder hidden = status.toBuilder();
        for (WorkerStatus.Builder worker : hidden.getWorkersBuilderList()) {
            var hello = worker.getHelloBuilder();
            hello.setWorkerId(label(hello.getWorkerId())).clearEndpoint().clearOwner();
            worker.getLatenciesBuilderList()
                    .forEach(peer -> peer.setWorkerId(label(peer.getWorkerId())));
            worker.getShardsBuilderList().forEach(shard -> shard.clearFailure());
        }
        for (RepairStatus.Builder repair : hidden.getRepairsBuilder().getLastBuilderList()) {
            var lost = repair.getLostWorkersList().stream().map(this::label).toList();
            repair.clearLostWorkers().addAllLostWorkers(lost).clearCause();
        }
        hidden.getAuditsBuilder().clearLastOpen();
        return hidden.build();
    }
}
