package coop.sahkar.coordinator.control.assignment;

import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.CheckRecord;
import coop.sahkar.proto.v1.CheckResult;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerReport;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;

/**
 * Validates the workers' messages about checks, and converts them to and from the {@link
 * CheckBoard}'s types.
 */
public final class CheckAdapter {
    /** Leaves room in an exclusion's reason, even if each takes two chars. */
    private static final int MAX_CODE_POINTS = 240;

    /** A probe's rows, for eight residual streams of 8,192 values. */
    private static final int MAX_INPUT_BYTES = 3 << 20;

    private CheckAdapter() {}

    /**
     * Posts a report's part.
     *
     * @throws IllegalArgumentException if it exceeds a limit
     */
    public static void onReport(CheckBoard board, String workerId, WorkerReport report) {
        CheckRecord record = report.getCheckRecord();
        board.onReport(
                workerId,
                line(report.getSelfTestFailure()),
                WorkerAdapter.heldShards(report.getCheckFilesList()),
                new CheckBoard.Findings(
                        WorkerAdapter.heldShards(record.getCheckedList()),
                        line(record.getDispute()),
                        record.getCleared(),
                        record.getDoubted()));
    }

    /**
     * Converts a result.
     *
     * @throws IllegalArgumentException if it is malformed
     */
    public static CheckBoard.Result result(CheckResult result) {
        if (result.getFingerprints().isEmpty()) {
            return new CheckBoard.Declined(line(result.getFailure()));
        }
        if (result.getInput().size() > MAX_INPUT_BYTES) {
            return new CheckBoard.Declined("its rows are too wide");
        }
        return new CheckBoard.Computed(
                Wire.fromWire(result.getLayers()),
                Fingerprints.parse(result.getFingerprints()),
                result.getInput());
    }

    private static String line(String text) {
        return text.codePoints()
                .limit(MAX_CODE_POINTS)
                .map(point -> Character.isISOControl(point) ? ' ' : point)
                .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
                .toString();
    }

    public static CheckRecord toWire(CheckBoard.Findings findings) {
        CheckRecord.Builder record =
                CheckRecord.newBuilder()
                        .setDispute(findings.dispute())
                        .setCleared(findings.cleared())
                        .setDoubted(findings.doubted());
        for (HeldShard layers : findings.checked()) {
            record.addCheckedBuilder()
                    .setModelId(layers.modelId())
                    .setSpan(Wire.toWire(layers.span()));
        }
        return record.build();
    }

    /**
     * Divides a model's served layers into those that are confirmed on all their workers, and the
     * rest.
     */
    public static void addCoverage(
            ModelCoverage.Builder coverage, CheckBoard board, Collection<WorkerPresence> workers) {
        BitSet served = new BitSet();
        BitSet unchecked = new BitSet();
        for (WorkerPresence worker : workers) {
            BitSet own = new BitSet();
            worker.shards().stream()
                    .filter(shard ->
                            shard.serving() && shard.modelId().equals(coverage.getModelId()))
                    .forEach(shard -> own.set(shard.span().first(), shard.span().end()));
            served.or(own);
            board.findings(worker.workerId()).checked().stream()
                    .filter(layers -> layers.modelId().equals(coverage.getModelId()))
                    .forEach(layers -> own.clear(layers.span().first(), layers.span().end()));
            unchecked.or(own);
        }
        served.andNot(unchecked);
        coverage.addAllChecked(spans(served)).addAllUnchecked(spans(unchecked));
    }

    private static List<SpanMessage> spans(BitSet layers) {
        List<SpanMessage> spans = new ArrayList<>();
        for (int first = layers.nextSetBit(0);
                first >= 0;
                first = layers.nextSetBit(layers.nextClearBit(first))) {
            spans.add(Wire.toWire(new Span(first, layers.nextClearBit(first))));
        }
        return spans;
    }
}
