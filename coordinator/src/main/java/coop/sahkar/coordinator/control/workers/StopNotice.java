package coop.sahkar.coordinator.control.workers;

import coop.sahkar.coordinator.liveness.WorkerTraits;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.Map;

/**
 * Decides when the pool starts to prepare for the end of one donor's hours: in time for others to
 * download the worker's shards, and then to take over its sessions. Not thread-safe.
 */
final class StopNotice {
    static final long MAX_SECONDS = 6 * 60 * 60;

    /** 20 Mbit/s: the only source may be another home's uplink. */
    private static final long PEER_BYTES_PER_SECOND = 2_500_000;

    /** 100 Mbit/s, a home's downlink. */
    private static final long WEB_BYTES_PER_SECOND = 12_500_000;

    /** Once given, the notice does not shrink, or placement would oscillate as shards move. */
    private long givenSeconds;

    /** Returns whether the hours end soon, given a worker's latest report and the models by id. */
    boolean isDue(WorkerReport report, Map<String, ModelRecord> models) {
        long seconds = Integer.toUnsignedLong(report.getHandoverSeconds());
        for (ShardReport shard : report.getShardsList()) {
            ModelRecord model = models.get(shard.getModelId());
            boolean onWeb =
                    model != null && model.sources().stream().anyMatch(ModelRecord::isWebSource);
            seconds +=
                    Math.max(0, shard.getBytesTotal())
                            / (onWeb ? WEB_BYTES_PER_SECOND : PEER_BYTES_PER_SECOND);
        }
        long notice =
                Math.clamp(
                        Math.max(seconds, givenSeconds), WorkerTraits.NOTICE_SECONDS, MAX_SECONDS);
        boolean due = report.getStopsInSeconds() > 0 && report.getStopsInSeconds() <= notice;
        givenSeconds = due ? notice : 0;
        return due;
    }
}
