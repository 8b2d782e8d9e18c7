package coop.sahkar.deploy.lab.faults;

import coop.sahkar.deploy.server.demo.DemoPool;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * The number of token rows that each shard has recomputed, as last reported by its worker.
 *
 * @param byShard the counts by worker and span
 */
record RecomputedRows(Map<String, Long> byShard) {

    /** Takes a snapshot of the pool's counters. */
    static RecomputedRows of(DemoPool pool) {
        Map<String, Long> rows = new TreeMap<>();
        for (WorkerStatus worker : pool.workers()) {
            String id = worker.getHello().getWorkerId();
            for (ShardReport shard : worker.getShardsList()) {
                Span span = new Span(shard.getSpan().getFirst(), shard.getSpan().getEnd());
                rows.put(key(id, span), shard.getRowsAgain());
            }
        }
        return new RecomputedRows(rows);
    }

    /** The increase since an earlier snapshot; a new or reset counter counts in full. */
    RecomputedRows since(RecomputedRows before) {
        Map<String, Long> rows = new TreeMap<>();
        byShard.forEach((shard, current) -> {
            Long previous = before.byShard.get(shard);
            rows.put(shard, previous == null || previous > current ? current : current - previous);
        });
        return new RecomputedRows(rows);
    }

    /** The sum over the route's stages whose workers were not lost. */
    long ofSurvivors(List<RouteStage> route, Set<String> lost) {
        return route.stream()
                .filter(stage -> !lost.contains(stage.workerId()))
                .mapToLong(stage -> byShard.getOrDefault(key(stage.workerId(), stage.span()), 0L))
                .sum();
    }

    long total() {
        return byShard.values().stream().mapToLong(Long::longValue).sum();
    }

    private static String key(String worker, Span span) {
        return worker + " " + span;
    }
}
