package coop.sahkar.worker.engine;

import coop.sahkar.worker.engine.batch.BatchOutputSender;
import coop.sahkar.worker.engine.batch.BatchScheduler;
import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.SessionTable;
import coop.sahkar.worker.engine.session.StageMetrics;
import coop.sahkar.worker.stage.BatchInput;
import coop.sahkar.worker.stage.Stage;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.StageMessage;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;

/** Computes batches one at a time and sends their outputs. */
final class BatchExecutor {
    private final Stage stage;
    private final BatchInput rows;
    private final SessionTable table;
    private final BatchScheduler scheduler;
    private final BatchOutputSender delivery;
    private final GenerationManager generations;
    private final StageMetrics meter;
    private final LongSupplier nanoClock;
    private final LongSupplier hardwareClock;
    private final BiConsumer<StageMessage, Long> localMessages;
    private final BiConsumer<BatchSlice, Exception> onFailure;

    /**
     * Creates an executor.
     *
     * @param localMessages receives outputs addressed to this same stage, with their timestamp
     * @param onFailure receives slices that could not be computed, with the cause
     */
    BatchExecutor(
            Stage stage,
            BatchInput rows,
            SessionTable table,
            BatchScheduler scheduler,
            BatchOutputSender delivery,
            GenerationManager generations,
            StageMetrics meter,
            LongSupplier nanoClock,
            LongSupplier hardwareClock,
            BiConsumer<StageMessage, Long> localMessages,
            BiConsumer<BatchSlice, Exception> onFailure) {
        this.stage = stage;
        this.rows = rows;
        this.table = table;
        this.scheduler = scheduler;
        this.delivery = delivery;
        this.generations = generations;
        this.meter = meter;
        this.nanoClock = nanoClock;
        this.hardwareClock = hardwareClock;
        this.localMessages = localMessages;
        this.onFailure = onFailure;
    }

    /** Computes one batch and sends its outputs. */
    void compute() {
        List<BatchSlice> slices = pick();
        meter.markBusy(rows.count(), nanoClock.getAsLong());
        long startNanos = hardwareClock.getAsLong();
        try {
            stage.compute(rows);
            onComputed(slices, hardwareClock.getAsLong() - startNanos);
        } catch (StageException e) {
            failBatch(slices, e);
        } finally {
            meter.markIdle();
        }
    }

    /** Selects the rows of the next batch and returns each session's slice. */
    private List<BatchSlice> pick() {
        return scheduler.pick(table.all());
    }

    /** Fails every slice of a batch that could not be computed. */
    private void failBatch(List<BatchSlice> slices, StageException cause) {
        slices.forEach(slice -> onFailure.accept(slice, cause));
    }

    /** Sends the outputs of a batch that just finished after {@code nanos} of compute. */
    private void onComputed(List<BatchSlice> slices, long nanos) {
        long doneNanos = nanoClock.getAsLong();
        for (BatchSlice slice : slices) {
            meter.rowsRecomputed.addAndGet(slice.session().onComputed(slice));
        }
        List<StageMessage> local = delivery.send(slices, nanos, onFailure);
        for (BatchSlice slice : slices) {
            slice.session().touch(doneNanos);
            generations.withGeneration(slice.session(), head -> head.onBatchComputed(nanos));
        }
        meter.recordBatch(slices, doneNanos - nanos, doneNanos, nanoClock.getAsLong());
        generations.emitPending();
        local.forEach(message -> localMessages.accept(message, doneNanos));
    }
}
