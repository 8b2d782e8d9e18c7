package coop.sahkar.deploy.cli.model;

import coop.sahkar.base.ModelNames;
import coop.sahkar.deploy.cli.admin.StatusReport;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelCopy;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** The disk space that each model takes on each machine, for {@code sahkar models disk}. */
final class DiskUsage {
    private final PoolStatus status;
    private final List<Row> rows = new ArrayList<>();
    private final List<String> notes = new ArrayList<>();

    private record Row(String machine, String modelId, String kind, long bytes) {}

    /** Takes the copies of unpublished models from this machine's {@code copiesFolder}. */
    DiskUsage(PoolStatus status, Path copiesFolder) {
        this.status = status;
        UnaryOperator<String> names = Outages.names(status);
        for (WorkerStatus worker : status.getWorkersList()) {
            String name = names.apply(worker.getHello().getWorkerId());
            new TreeMap<>(worker.getStoredBytesMap())
                    .forEach((id, bytes) -> rows.add(new Row(name, id, "layers", bytes)));
            if (!worker.getPresent()) {
                notes.add(name + " is offline, and deletes removed models when it returns.");
            }
        }
        for (ModelCoverage model : status.getModelsList()) {
            ModelCopy copy = model.getCopy();
            if (copy.getComplete() && !copy.getFile().isEmpty()) {
                notes.add(
                        "%s (%s) is served in place; the pool never deletes it."
                                .formatted(copy.getFile(), ByteSizes.format(copy.getBytesTotal())));
            } else if (copy.getBytesDone() > 0) {
                rows.add(
                        new Row(
                                status.getCoordinatorId(),
                                model.getModelId(),
                                "copy",
                                copy.getBytesDone()));
            }
        }
        for (StoredCopy copy : StoredCopy.unpublished(copiesFolder)) {
            rows.add(new Row("this machine", copy.modelId(), "copy", copy.bytes()));
            notes.add(copy.advice());
        }
    }

    List<Map<String, Object>> fields() {
        return rows.stream()
                .map(row ->
                        Json.object(
                                "machine",
                                row.machine,
                                "id",
                                row.modelId,
                                "kind",
                                row.kind,
                                "bytes",
                                row.bytes))
                .toList();
    }

    String text() {
        Table table = new Table("MACHINE", "MODEL", "KIND", "SIZE");
        rows.forEach(row ->
                table.row(row.machine, label(row.modelId), row.kind, ByteSizes.format(row.bytes)));
        String total = ByteSizes.format(rows.stream().mapToLong(Row::bytes).sum());
        return (rows.isEmpty()
                        ? "No model takes disk space.\n"
                        : table
                                + "\n%s in all; 'sahkar models rm MODEL' frees a model's share.\n"
                                        .formatted(total))
                + notes.stream().map(note -> note + "\n").collect(Collectors.joining());
    }

    private String label(String modelId) {
        return status.getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .findFirst()
                .map(model -> StatusReport.label(modelId, model.getNameIsTaken()))
                .orElse(ModelNames.of(modelId) + " (not published)");
    }
}
