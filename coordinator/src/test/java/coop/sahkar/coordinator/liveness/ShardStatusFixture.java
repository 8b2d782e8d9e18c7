package coop.sahkar.coordinator.liveness;

import coop.sahkar.proto.ReasoningSupport;
import coop.sahkar.proto.Span;
import org.jspecify.annotations.Nullable;

/** Creates a {@link ShardStatus} with defaults for the fields that a test does not need. */
public final class ShardStatusFixture {
    private ShardStatusFixture() {}

    /** An idle shard with 512 cells. */
    public static ShardStatus serving(
            String modelId, Span span, ShardStatus.Projector projector, ShardStatus.Engine engine) {
        return new ShardStatus(
                modelId,
                span,
                ShardStatus.Phase.SERVING,
                0,
                0,
                "",
                512,
                0,
                0,
                0,
                0,
                0,
                ShardStatus.TokenTimings.UNKNOWN,
                new ShardStatus.RepairStats(0, 0, 0),
                new ShardStatus.PrefixCacheStats(0, 0, 0),
                ShardStatus.Draft.NONE,
                projector,
                null,
                ShardStatus.TurnCounts.NONE,
                null,
                ShardStatus.Flex.NONE,
                engine);
    }

    public static ShardStatus of(
            String modelId,
            Span span,
            ShardStatus.Phase phase,
            long bytesDone,
            long bytesTotal,
            String failure,
            int kvCells,
            int kvReserved,
            int sessions,
            int queuedRows,
            int decodeMicros,
            long rowsComputed,
            ShardStatus.TokenTimings timings) {
        return of(
                modelId,
                span,
                phase,
                bytesDone,
                bytesTotal,
                failure,
                kvCells,
                kvReserved,
                sessions,
                queuedRows,
                decodeMicros,
                rowsComputed,
                timings,
                null);
    }

    public static ShardStatus of(
            String modelId,
            Span span,
            ShardStatus.Phase phase,
            long bytesDone,
            long bytesTotal,
            String failure,
            int kvCells,
            int kvReserved,
            int sessions,
            int queuedRows,
            int decodeMicros,
            long rowsComputed,
            ShardStatus.TokenTimings timings,
            @Nullable ReasoningSupport reasoning) {
        return new ShardStatus(
                modelId,
                span,
                phase,
                bytesDone,
                bytesTotal,
                failure,
                kvCells,
                kvReserved,
                sessions,
                queuedRows,
                decodeMicros,
                rowsComputed,
                timings,
                new ShardStatus.RepairStats(0, 0, 0),
                new ShardStatus.PrefixCacheStats(0, 0, 0),
                ShardStatus.Draft.NONE,
                ShardStatus.Projector.NONE,
                null,
                ShardStatus.TurnCounts.NONE,
                reasoning,
                ShardStatus.Flex.NONE);
    }
}
