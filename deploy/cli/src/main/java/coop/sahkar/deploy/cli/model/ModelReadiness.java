package coop.sahkar.deploy.cli.model;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.support.CommandFailure;
import coop.sahkar.deploy.cli.support.ExitCode;
import coop.sahkar.deploy.terminal.Progress;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SpanMessage;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Waits until all layers of a model are served, and shows a progress bar. */
final class ModelReadiness {
    private static final int POLL_MILLIS = 250;

    private ModelReadiness() {}

    /**
     * Waits until workers serve every layer. Keeps waiting while no coordinator responds, and
     * prints what it waits for.
     *
     * @throws CommandFailure if the model is withdrawn meanwhile
     */
    static void awaitServed(
            List<CoordinatorAddress> coordinators, Transport transport, String modelId)
            throws InterruptedException {
        try (Progress bar = Progress.of("Layers served by workers", 1)) {
            WaitReport report = new WaitReport();
            long start = System.nanoTime();
            while (true) {
                String reason;
                try {
                    ModelCoverage model =
                            coverage(PoolCalls.status(coordinators, transport), modelId);
                    int missing = missingLayers(model);
                    bar.update(model.getBlockCount() - missing, model.getBlockCount());
                    if (missing == 0) {
                        return;
                    }
                    reason = model.getExplanation();
                } catch (CommandFailure failure) {
                    if (failure.exitCode() == ExitCode.MODEL_NOT_FOUND) {
                        throw failure;
                    }
                    reason = String.valueOf(failure.getMessage());
                }
                long elapsedMillis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
                report.line(reason, elapsedMillis).ifPresent(bar::printLine);
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
        }
    }

    private static ModelCoverage coverage(PoolStatus status, String modelId) {
        return status.getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .findFirst()
                .orElseThrow(() ->
                        new CommandFailure(
                                ExitCode.MODEL_NOT_FOUND,
                                modelId + " was withdrawn from the pool."));
    }

    private static int missingLayers(ModelCoverage model) {
        return model.getMissingList().stream().mapToInt(ModelReadiness::length).sum();
    }

    private static int length(SpanMessage span) {
        return span.getEnd() - span.getFirst();
    }
}
