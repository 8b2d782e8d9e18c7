package coop.sahkar.coordinator.control.status;

import coop.sahkar.coordinator.routing.RepairLog;
import coop.sahkar.proto.v1.RepairStage;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;

/** Converts the repair log to protobuf. */
final class RepairsAdapter {
    private RepairsAdapter() {}

    static RepairsStatus toWire(RepairLog.View view) {
        return RepairsStatus.newBuilder()
                .setRunning(view.running())
                .setFinished(view.finished())
                .setFailed(view.failed())
                .addAllLast(view.recent().stream().map(RepairsAdapter::toWire).toList())
                .build();
    }

    private static RepairStatus toWire(RepairLog.Entry entry) {
        return RepairStatus.newBuilder()
                .setAgoMillis(entry.agoMillis())
                .setModelId(entry.modelId())
                .setEpoch(entry.epoch())
                .addAllLostWorkers(entry.lost())
                .setStage(stage(entry.status()))
                .setCause(entry.cause())
                .build();
    }

    private static RepairStage stage(RepairLog.Status stage) {
        return switch (stage) {
            case RUNNING -> RepairStage.REPAIR_STAGE_RUNNING;
            case FINISHED -> RepairStage.REPAIR_STAGE_FINISHED;
            case FAILED -> RepairStage.REPAIR_STAGE_FAILED;
        };
    }
}
