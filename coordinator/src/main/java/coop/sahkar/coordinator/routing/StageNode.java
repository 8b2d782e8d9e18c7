package coop.sahkar.coordinator.routing;

import java.util.Comparator;

/**
 * A candidate stage and its cost.
 *
 * @param micros the cost per token
 */
record StageNode(StageOffer offer, long micros) {
    static final Comparator<StageNode> CHEAPEST =
            Comparator.comparingLong(StageNode::micros)
                    .thenComparing(node -> node.offer().workerId());
}
