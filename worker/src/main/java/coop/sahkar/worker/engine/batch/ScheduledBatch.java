package coop.sahkar.worker.engine.batch;

import coop.sahkar.worker.engine.session.BatchSlice;
import coop.sahkar.worker.engine.session.DraftSlice;
import coop.sahkar.worker.stage.BatchInput;
import java.util.List;

/**
 * The input of one forward pass.
 *
 * @param rows the rows to compute; the next batch reuses this buffer
 * @param slices each session's consecutive rows
 * @param drafts each session's rows of its draft tree
 */
public record ScheduledBatch(BatchInput rows, List<BatchSlice> slices, List<DraftSlice> drafts) {}
