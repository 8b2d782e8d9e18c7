package coop.sahkar.deploy.lab.speed;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import org.junit.jupiter.api.Test;

class ChainBenchTest {
    @Test
    void aSecondReplicaIsNotAnotherStage() {
        List<WorkerStatus> workers =
                List.of(
                        worker("a", shard(3, 6, 900), shard(0, 3, 0)),
                        worker("b", shard(0, 3, 900), shard(3, 6, 20)));

        assertThat(ChainBench.spans(workers)).containsExactly(new Span(0, 3), new Span(3, 6));
        assertThat(ChainBench.stageTimings(workers))
                .extracting(BenchReport.StageTiming::id)
                .containsExactly("b", "a");
    }

    private static WorkerStatus worker(String id, ShardReport... shards) {
        WorkerStatus.Builder worker = WorkerStatus.newBuilder().addAllShards(List.of(shards));
        worker.getHelloBuilder().setWorkerId(id);
        return worker.build();
    }

    private static ShardReport shard(int first, int end, long rowsComputed) {
        ShardReport.Builder shard = ShardReport.newBuilder().setRowsComputed(rowsComputed);
        shard.getSpanBuilder().setFirst(first).setEnd(end);
        return shard.build();
    }
}
