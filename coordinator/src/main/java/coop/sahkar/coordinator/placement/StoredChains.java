package coop.sahkar.coordinator.placement;

import com.google.common.collect.LinkedHashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** Joins given shards to the cheapest chain with distinct workers, by beam search. */
final class StoredChains {
    private static final int BEAM_WIDTH = 32;
    private static final int MAX_REPLICAS_PER_SPAN = 24;

    /**
     * The first stages of a chain.
     *
     * @param cost includes the hop back to the head
     */
    private record Prefix(List<Chain.Stage> stages, double cost) {}

    private final StageCosts costs;
    private final SortedMap<Integer, List<Chain.Stage>> byFirstLayer = new TreeMap<>();

    StoredChains(StageCosts costs, List<Chain.Stage> shards) {
        this.costs = costs;
        cheapest(costs, shards)
                .forEach(shard ->
                        byFirstLayer
                                .computeIfAbsent(shard.span().first(), _ -> new ArrayList<>())
                                .add(shard));
    }

    /** Returns the cheapest replicas of each span, in their given order. */
    private static List<Chain.Stage> cheapest(StageCosts costs, List<Chain.Stage> shards) {
        if (shards.size() <= MAX_REPLICAS_PER_SPAN) {
            return shards;
        }
        double[] prices =
                shards.stream()
                        .mapToDouble(shard -> costs.of(shard.worker()).price(shard.span()))
                        .toArray();
        Multiset<Span> counts = LinkedHashMultiset.create();
        BitSet chosen = new BitSet();
        for (int i :
                IntStream.range(0, prices.length)
                        .boxed()
                        .sorted(Comparator.comparingDouble(index -> prices[index]))
                        .toList()) {
            chosen.set(i, counts.add(shards.get(i).span(), 1) < MAX_REPLICAS_PER_SPAN);
        }
        return chosen.stream().mapToObj(shards::get).toList();
    }

    /** Returns the cheapest complete chain, if possible with this many stages. */
    Optional<Chain> complete(int minStages) {
        return search(false).stream()
                .map(prefix -> costs.chain(prefix.stages()))
                .min(
                        Comparator.comparingInt((Chain chain) ->
                                        -Math.min(minStages, chain.stages().size()))
                                .thenComparingLong(chain -> Math.round(chain.cost())));
    }

    /** Returns the stages of the cheapest chain, if layers that no shard has are downloaded. */
    List<Chain.Stage> withGaps() {
        return search(true).getFirst().stages();
    }

    private List<Prefix> search(boolean gaps) {
        PlanModel model = costs.model().spec();
        Cuts cuts = model.cuts();
        SortedMap<Integer, List<Prefix>> beams = new TreeMap<>();
        offer(beams, 0, new Prefix(List.of(), 0));
        while (!beams.isEmpty() && beams.firstKey() < cuts.blockCount()) {
            int layer = beams.firstKey();
            List<Prefix> beam = beams.pollFirstEntry().getValue();
            for (Chain.Stage next : byFirstLayer.getOrDefault(layer, List.of())) {
                double cost = costs.of(next.worker()).price(next.span());
                beam.forEach(prefix -> extend(beams, prefix, next, cost));
            }
            if (gaps) {
                SortedMap<Integer, List<Chain.Stage>> later = byFirstLayer.tailMap(layer + 1);
                Span gap = new Span(layer, later.isEmpty() ? cuts.blockCount() : later.firstKey());
                double cost = costs.nanosPerFetchedByte() * model.footprint().blockBytes().sum(gap);
                beam.forEach(prefix ->
                        offer(beams, gap.end(), new Prefix(prefix.stages(), prefix.cost() + cost)));
            }
        }
        return beams.getOrDefault(cuts.blockCount(), List.of());
    }

    private void extend(
            Map<Integer, List<Prefix>> beams, Prefix prefix, Chain.Stage next, double cost) {
        double total = prefix.cost() + cost;
        List<Prefix> beam = beams.getOrDefault(next.span().end(), List.of());
        if ((beam.size() == BEAM_WIDTH && total >= beam.getLast().cost())
                || prefix.stages().stream().anyMatch(stage -> stage.worker() == next.worker())) {
            return;
        }
        if (!prefix.stages().isEmpty()) {
            WorkerAllocation head = prefix.stages().getFirst().worker();
            WorkerAllocation last = prefix.stages().getLast().worker();
            total +=
                    costs.hopNanos(last, next.worker())
                            + costs.hopNanos(next.worker(), head)
                            - costs.hopNanos(last, head);
        }
        List<Chain.Stage> stages = new ArrayList<>(prefix.stages());
        stages.add(next);
        offer(beams, next.span().end(), new Prefix(stages, total));
    }

    /** Keeps the beam sorted by cost, and the earlier of equal prefixes first. */
    private static void offer(Map<Integer, List<Prefix>> beams, int layer, Prefix prefix) {
        List<Prefix> beam = beams.computeIfAbsent(layer, _ -> new ArrayList<>());
        int index = beam.size();
        while (index > 0
                && prefix.cost() < beam.get(index - 1).cost() - LayerSplitter.EPSILON_NANOS) {
            index--;
        }
        beam.add(index, prefix);
        if (beam.size() > BEAM_WIDTH) {
            beam.removeLast();
        }
    }
}
