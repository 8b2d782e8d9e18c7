package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.batch.BatchOutput;
import coop.sahkar.worker.engine.batch.BatchResult;
import coop.sahkar.worker.engine.batch.ScheduledBatch;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.stage.Links;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import java.util.function.LongSupplier;

/** Drives a {@link StageCore} through one engine step: schedule, compute, update, send. */
final class BatchExecutor {
    private final StageCore core;
    private final Stage stage;
    private final Links links;
    private final StageMetrics meter;
    private final LongSupplier nanoClock;
    private final LongSupplier hardwareClock;

    /**
     * Creates an executor.
     *
     * @param nanoClock the core's clock, for timestamps
     * @param hardwareClock measures how long batches take
     */
    BatchExecutor(
            StageCore core,
            Stage stage,
            Links links,
            StageMetrics meter,
            LongSupplier nanoClock,
            LongSupplier hardwareClock) {
        this.core = core;
        this.stage = stage;
        this.links = links;
        this.meter = meter;
        this.nanoClock = nanoClock;
        this.hardwareClock = hardwareClock;
    }

    /** Computes the next batch and delivers its outputs. The core must have work. */
    void step() {
        run(core.schedule(), 0);
    }

    /** Computes a batch that was scheduled {@code elapsedNanos} ago, and delivers its outputs. */
    void run(ScheduledBatch batch, long elapsedNanos) {
        if (batch.rows().count() == 0) {
            return;
        }
        meter.markBusy(batch.rows().count(), nanoClock.getAsLong());
        try {
            BatchResult result = compute(batch, elapsedNanos);
            BatchOutput output = core.update(batch, result);
            output.toPeers().forEach(envelope -> links.send(envelope.to(), envelope.message()));
            if (result instanceof BatchResult.Computed(long nanos, long doneNanos)) {
                meter.recordBatch(
                        batch.slices(),
                        batch.rows().count(),
                        doneNanos - nanos,
                        doneNanos,
                        nanoClock.getAsLong());
                output.toSelf().forEach(message -> core.accept(message, doneNanos));
                core.emitTokens();
                core.feedPrompts(batch);
            }
        } finally {
            meter.markIdle();
        }
    }

    private BatchResult compute(ScheduledBatch batch, long elapsedNanos) {
        long startNanos = hardwareClock.getAsLong() - elapsedNanos;
        try {
            stage.compute(batch.rows());
        } catch (StageException e) {
            return new BatchResult.Rejected(e);
        }
        return new BatchResult.Computed(
                hardwareClock.getAsLong() - startNanos, nanoClock.getAsLong());
    }
}
