package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;

/**
 * The capacity of each span of each model, as throughput divided by demand, lowest first. A span's
 * capacity is that of its slowest layer; a worker's time is divided among its shards by demand.
 */
final class SpanCapacities {
    /** A span, the index of its model, and its capacity. */
    record Entry(double capacity, int model, Span span) {}

    private static final Comparator<Entry> LOWEST_FIRST =
            Comparator.comparingDouble(Entry::capacity)
                    .thenComparingInt(Entry::model)
                    .thenComparing(Entry::span);

    private final List<ModelAllocation> models;
    private final List<double[]> rates = new ArrayList<>();
    private final NavigableSet<Entry> entries = new TreeSet<>(LOWEST_FIRST);

    /** Computes the capacities of covered models. */
    SpanCapacities(List<ModelAllocation> models) {
        this.models = models;
        for (int i = 0; i < models.size(); i++) {
            ModelAllocation model = models.get(i);
            double[] perBlock = new double[model.blockCount()];
            rates.add(perBlock);
            model.shards().forEach(shard -> addRate(perBlock, shard.span(), rate(shard)));
            for (Span span : model.spans()) {
                entries.add(entry(i, span));
            }
        }
    }

    /** Returns a live view of all entries; do not iterate over it while shards change. */
    NavigableSet<Entry> lowestFirst() {
        return entries;
    }

    /** Returns the entries with the highest capacity, in descending order. */
    List<Entry> highest(int limit) {
        return entries.descendingSet().stream().limit(limit).toList();
    }

    /** Returns the capacity of a model's slowest layer. */
    double lowest(ModelAllocation model) {
        return entry(models.indexOf(model), model.spec().layers()).capacity();
    }

    ModelAllocation model(Entry entry) {
        return models.get(entry.model());
    }

    /** Returns a span's capacity without one shard's contribution. */
    double capacityWithout(Entry entry, PlannedShard shard) {
        return entry.capacity() - rate(shard) / model(entry).spec().demand();
    }

    void onAdded(PlannedShard shard) {
        update(shard, rate(shard));
    }

    void beforeRemove(PlannedShard shard) {
        update(shard, -rate(shard));
    }

    private void update(PlannedShard shard, double rate) {
        int index = models.indexOf(shard.model());
        if (index < 0) {
            return;
        }
        List<Span> touched = new ArrayList<>();
        for (Span span : shard.model().spans()) {
            if (span.overlaps(shard.span())) {
                touched.add(span);
                entries.remove(entry(index, span));
            }
        }
        addRate(rates.get(index), shard.span(), rate);
        touched.forEach(span -> entries.add(entry(index, span)));
    }

    private Entry entry(int index, Span span) {
        double min = Double.MAX_VALUE;
        double[] perBlock = rates.get(index);
        for (int block = span.first(); block < span.end(); block++) {
            min = Math.min(min, perBlock[block]);
        }
        return new Entry(min / models.get(index).spec().demand(), index, span);
    }

    /** Returns the tokens per second that a shard contributes to its model. */
    static double rate(PlannedShard shard) {
        double totalDemandNanos = 0;
        for (PlannedShard each : shard.worker().shards()) {
            totalDemandNanos += (double) each.model().spec().demand() * each.tokenNanos();
        }
        return shard.model().spec().demand() * 1e9 / totalDemandNanos;
    }

    private static void addRate(double[] perBlock, Span span, double rate) {
        for (int block = span.first(); block < span.end(); block++) {
            perBlock[block] += rate;
        }
    }
}
