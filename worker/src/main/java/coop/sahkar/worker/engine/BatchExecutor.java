package coop.sahkar.worker.engine;

import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;

/** Computes batches, one at a time, and sends what they made. */
final class BatchExecutor {
    private final Stage stage;
    private final BatchInput rows;
    private final SessionTable table;
    private final BatchScheduler batches;
    private final BatchOutputSender delivery;
    private final GenerationManager heads;
    private final StageMetrics meter;
    private final LongSupplier nanoClock;
    private final LongSupplier hardwareClock;
    private final BiConsumer<StageMessage, Long> own;
    private final BiConsumer<BatchSlice, Exception> refused;
    private boolean lone;

    /**
     * @param own takes what a batch made for this very stage, and when
     * @param refused takes what could not be computed, and why
     */
    BatchExecutor(
            Stage stage,
            BatchInput rows,
            SessionTable table,
            BatchScheduler batches,
            BatchOutputSender delivery,
            GenerationManager heads,
            StageMetrics meter,
            LongSupplier nanoClock,
            LongSupplier hardwareClock,
            BiConsumer<StageMessage, Long> own,
            BiConsumer<BatchSlice, Exception> refused) {
        this.stage = stage;
        this.rows = rows;
        this.table = table;
        this.batches = batches;
        this.delivery = delivery;
        this.heads = heads;
        this.meter = meter;
        this.nanoClock = nanoClock;
        this.hardwareClock = hardwareClock;
        this.own = own;
        this.refused = refused;
    }

    /** Computes one batch and sends what it made. */
    void compute() {
        List<BatchSlice> slices = pick();
        meter.begins(rows.count(), nanoClock.getAsLong());
        long began = hardwareClock.getAsLong();
        try {
            stage.compute(rows);
            made(slices, hardwareClock.getAsLong() - began);
        } catch (StageException e) {
            refused(slices, e);
        } finally {
            meter.ends();
        }
    }

    /** Picks the rows of the next batch, and says whose they are. */
    List<BatchSlice> pick() {
        return batches.pick(table.all());
    }

    /** The batch could not be computed. */
    void refused(List<BatchSlice> slices, StageException why) {
        slices.forEach(slice -> refused.accept(slice, why));
    }

    /** Sends what a batch made that was computed, just now, for so long. */
    void made(List<BatchSlice> slices, long nanos) {
        long done = nanoClock.getAsLong();
        for (BatchSlice slice : slices) {
            meter.rowsAgain.addAndGet(slice.session().computed(slice));
        }
        List<StageMessage> forItself = delivery.send(slices, nanos, refused);
        for (BatchSlice slice : slices) {
            slice.session().touch(done);
            heads.tell(slice.session(), head -> head.computed(nanos));
        }
        lone = slices.size() == 1 && slices.getFirst().decodes();
        meter.batch(slices, done - nanos, done, nanoClock.getAsLong());
        heads.tellReaders();
        forItself.forEach(message -> own.accept(message, done));
    }

    /** Whether the last batch was one token of the only session; true once for each such batch. */
    boolean takeLone() {
        boolean was = lone && table.all().size() == 1;
        lone = false;
        return was;
    }
}
