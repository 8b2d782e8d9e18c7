package coop.sahkar.coordinator.routing;

import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A graph of one model's candidate stages and the links between them, built once and searched for
 * each head. If a worker may appear only once in a route, the shortest path to a stage may use a
 * worker that is needed later. So when some worker has several shards, the best few paths to each
 * stage are kept; otherwise one is enough and the result is exact. Confined to one thread.
 */
final class RouteGraph {
    /** Applies when a worker offers several shards. */
    private static final int MAX_PATHS_PER_NODE = 8;

    private final int blockCount;
    private final List<StageNode> nodes;
    private final LinkCosts linkCosts;
    private final int[][] next;
    private final long[][] nextMicros;
    private final int pathsPerNode;

    /** A path from the head up to and including one stage. */
    record PartialRoute(long micros, StageNode node, @Nullable PartialRoute previous, int length) {
        boolean uses(String workerId) {
            for (PartialRoute path = this; path != null; path = path.previous) {
                if (path.node.offer().workerId().equals(workerId)) {
                    return true;
                }
            }
            return false;
        }

        List<StageOffer> stages() {
            List<StageOffer> stages = new ArrayList<>(length);
            for (PartialRoute path = this; path != null; path = path.previous) {
                stages.add(path.node.offer());
            }
            return stages.reversed();
        }

        String workerIds() {
            return String.join(" ", stages().stream().map(StageOffer::workerId).toList());
        }
    }

    /**
     * Builds the graph.
     *
     * @param nodes sorted by first layer
     * @param multiStage whether a worker may serve several stages
     */
    RouteGraph(int blockCount, List<StageNode> nodes, LinkCosts linkCosts, boolean multiStage) {
        this.blockCount = blockCount;
        this.nodes = nodes;
        this.linkCosts = linkCosts;
        this.next = new int[nodes.size()][];
        this.nextMicros = new long[nodes.size()][];
        long workers = nodes.stream().map(node -> node.offer().workerId()).distinct().count();
        this.pathsPerNode = multiStage || workers == nodes.size() ? 1 : MAX_PATHS_PER_NODE;
        int[] firstAt = firstAt();
        for (int i = 0; i < nodes.size(); i++) {
            connect(i, firstAt);
        }
    }

    /** Returns, for each layer, the index of the first node whose span begins at or after it. */
    private int[] firstAt() {
        int[] firstAt = new int[blockCount + 1];
        int node = 0;
        for (int block = 0; block <= blockCount; block++) {
            while (node < nodes.size() && nodes.get(node).offer().span().first() < block) {
                node++;
            }
            firstAt[block] = node;
        }
        return firstAt;
    }

    private void connect(int from, int[] firstAt) {
        StageOffer offer = nodes.get(from).offer();
        int end = offer.span().end();
        int first = firstAt[end];
        int count = end == blockCount ? 0 : firstAt[end + 1] - first;
        next[from] = new int[count];
        nextMicros[from] = new long[count];
        for (int i = 0; i < count; i++) {
            StageNode to = nodes.get(first + i);
            next[from][i] = first + i;
            nextMicros[from][i] = to.micros() + linkCosts.micros(offer, to.offer());
        }
    }

    /** Returns the cheapest complete route that starts at this head. */
    Optional<PartialRoute> bestFrom(StageNode head) {
        List<List<PartialRoute>> paths =
                new ArrayList<>(Collections.nCopies(nodes.size(), List.of()));
        paths.set(nodes.indexOf(head), List.of(new PartialRoute(head.micros(), head, null, 1)));
        PartialRoute best = null;
        for (int i = 0; i < nodes.size(); i++) {
            boolean tail = nodes.get(i).offer().span().end() == blockCount;
            for (PartialRoute path : paths.get(i)) {
                if (tail) {
                    best = cheaper(best, withReturnHop(path, head));
                } else {
                    extend(paths, i, path);
                }
            }
        }
        return Optional.ofNullable(best);
    }

    private void extend(List<List<PartialRoute>> paths, int from, PartialRoute path) {
        if (path.length() == Limits.MAX_STAGES) {
            return;
        }
        for (int k = 0; k < next[from].length; k++) {
            int to = next[from][k];
            StageNode node = nodes.get(to);
            long micros = path.micros() + nextMicros[from][k];
            List<PartialRoute> known = paths.get(to);
            boolean improves = known.size() < pathsPerNode || micros < known.getLast().micros();
            if (improves && (pathsPerNode == 1 || !path.uses(node.offer().workerId()))) {
                paths.set(
                        to, insert(known, new PartialRoute(micros, node, path, path.length() + 1)));
            }
        }
    }

    private List<PartialRoute> insert(List<PartialRoute> known, PartialRoute candidate) {
        if (pathsPerNode == 1) {
            return List.of(candidate);
        }
        List<PartialRoute> all = new ArrayList<>(known);
        all.add(candidate);
        all.sort(Comparator.comparingLong(PartialRoute::micros));
        return all.size() > pathsPerNode ? all.subList(0, pathsPerNode) : all;
    }

    /** Adds the hop that returns the sampled token from the tail to the head. */
    private PartialRoute withReturnHop(PartialRoute path, StageNode head) {
        if (path.length() == 1) {
            return path;
        }
        long returnMicros = linkCosts.micros(path.node().offer(), head.offer());
        return new PartialRoute(
                path.micros() + returnMicros, path.node(), path.previous(), path.length());
    }

    private static PartialRoute cheaper(@Nullable PartialRoute one, PartialRoute other) {
        return one == null || other.micros() < one.micros() ? other : one;
    }
}
