package coop.sahkar.coordinator.placement;

import java.util.Arrays;

/**
 * Computes a model's maximum throughput in tokens per second, given the rate of each span. This is
 * a maximum flow (Edmonds-Karp) whose nodes are the model's few split points.
 */
final class MaxFlow {
    private static final double EPSILON = 1e-9;

    private final double[][] residual;
    private final int[] parent;
    private final int nodeCount;

    private MaxFlow(double[][] rates) {
        this.nodeCount = rates.length;
        this.residual = rates;
        this.parent = new int[nodeCount];
    }

    /**
     * Returns the maximum flow from the first split point to the last.
     *
     * @param rates the capacity between each pair of split points, as {@code [first][end]}. The
     *     call leaves the unused capacity there, and the flow in {@code [end][first]}.
     */
    static double compute(double[][] rates) {
        return new MaxFlow(rates).run();
    }

    private double run() {
        double flow = 0;
        // Each round saturates one path; breadth-first search bounds the number of rounds.
        for (int round = 0; round < nodeCount * nodeCount * nodeCount; round++) {
            double added = augment();
            if (added <= EPSILON) {
                return flow;
            }
            flow += added;
        }
        return flow;
    }

    private double augment() {
        Arrays.fill(parent, -1);
        int[] queue = new int[nodeCount];
        int queueHead = 0;
        int queueTail = 1;
        parent[0] = 0;
        while (queueHead < queueTail && parent[nodeCount - 1] < 0) {
            int node = queue[queueHead++];
            for (int next = 1; next < nodeCount; next++) {
                if (parent[next] < 0 && residual[node][next] > EPSILON) {
                    parent[next] = node;
                    queue[queueTail++] = next;
                }
            }
        }
        return parent[nodeCount - 1] < 0 ? 0 : push();
    }

    private double push() {
        double bottleneck = Double.MAX_VALUE;
        for (int node = nodeCount - 1; node > 0; node = parent[node]) {
            bottleneck = Math.min(bottleneck, residual[parent[node]][node]);
        }
        for (int node = nodeCount - 1; node > 0; node = parent[node]) {
            residual[parent[node]][node] -= bottleneck;
            residual[node][parent[node]] += bottleneck;
        }
        return bottleneck;
    }
}
