package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.BitSet;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.Predicate;

/**
 * The shard store of a {@link ScheduledDonor}, with the rules of the worker's store. Each shard is
 * a file of its own. A new file copies the layers that other files have, also from those that it
 * evicts, and downloads the rest. Files are evicted only when a new one needs their space:
 * prefetches last, first those that the new file mostly contains, and otherwise the least recently
 * used.
 */
final class DonorDisk {
    static final long BYTES_PER_SECOND = 500_000_000;

    private final long capacityBytes;
    private final long downlinkBytesPerSecond;

    /** The least recently used first. */
    private final SequencedMap<ShardKey, ShardFile> files = new LinkedHashMap<>();

    private long downloadedBytes;
    private long firstFillBytes;
    private boolean filled;

    /** An incomplete file takes its full size, and is resumed. */
    private static final class ShardFile {
        final BitSet layers = new BitSet();
        long bytes;

        /** What it has of its first missing layer. */
        long partialBytes;

        int missingLayers;
        long bytesToCopy;

        boolean isComplete() {
            return missingLayers == 0 && bytesToCopy == 0;
        }
    }

    DonorDisk(long capacityBytes, long downlinkBytesPerSecond) {
        this.capacityBytes = capacityBytes;
        this.downlinkBytesPerSecond = downlinkBytesPerSecond;
    }

    long downloadedBytes() {
        return downloadedBytes;
    }

    /** Returns what it downloaded until its first shard was complete. */
    long firstFillBytes() {
        return firstFillBytes;
    }

    boolean isComplete(ShardKey key) {
        ShardFile file = files.get(key);
        return file != null && file.isComplete();
    }

    List<HeldShard> completeShards() {
        return files.keySet().stream()
                .filter(this::isComplete)
                .sorted()
                .map(key -> new HeldShard(key.modelId(), key.span()))
                .toList();
    }

    /**
     * Creates a shard's file if there is none, and marks it as used.
     *
     * @param pinned the shards that must not be evicted
     * @return false if there is no space; then nothing is evicted
     */
    boolean reserve(
            ShardKey key,
            ModelFootprint footprint,
            Set<ShardKey> pinned,
            List<ShardKey> prefetches) {
        ShardFile file = files.get(key);
        if (file == null) {
            file = new ShardFile();
            file.bytes = footprint.weightBytes(key.span());
            if (bytesOf(pinned::contains) + file.bytes > capacityBytes) {
                return false;
            }
            for (ShardKey other : files.keySet()) {
                file.layers.or(sharedLayers(other, key));
            }
            file.missingLayers = key.span().length() - file.layers.cardinality();
            file.bytesToCopy =
                    file.layers.stream().mapToLong(layer -> layerBytes(footprint, layer)).sum();
            Comparator<ShardKey> order =
                    Comparator.<ShardKey, Boolean>comparing(prefetches::contains)
                            .thenComparing(old ->
                                    2 * sharedLayers(old, key).cardinality() < old.span().length());
            for (ShardKey old : files.keySet().stream().sorted(order).toList()) {
                if (!pinned.contains(old) && bytesOf(_ -> true) + file.bytes > capacityBytes) {
                    files.remove(old);
                }
            }
        }
        files.putLast(key, file);
        return true;
    }

    private long bytesOf(Predicate<ShardKey> filter) {
        return files.entrySet().stream()
                .filter(file -> filter.test(file.getKey()))
                .mapToLong(file -> file.getValue().bytes)
                .sum();
    }

    private BitSet sharedLayers(ShardKey stored, ShardKey wanted) {
        BitSet shared = new BitSet();
        if (stored.modelId().equals(wanted.modelId())) {
            shared.set(wanted.span().first(), wanted.span().end());
            shared.and(Objects.requireNonNull(files.get(stored)).layers);
        }
        return shared;
    }

    private static long layerBytes(ModelFootprint footprint, int layer) {
        return footprint.weightBytes(new Span(layer, layer + 1));
    }

    /** Copies and downloads for this long into a file that has been reserved. */
    void fetch(ShardKey key, ModelFootprint footprint, int seconds) {
        ShardFile file = Objects.requireNonNull(files.get(key));
        file.bytesToCopy -= Math.min(file.bytesToCopy, seconds * BYTES_PER_SECOND);
        for (long budget = seconds * downlinkBytesPerSecond;
                budget > 0 && file.missingLayers > 0; ) {
            int layer = file.layers.nextClearBit(key.span().first());
            long bytes = Math.min(budget, layerBytes(footprint, layer) - file.partialBytes);
            budget -= bytes;
            downloadedBytes += bytes;
            firstFillBytes += filled ? 0 : bytes;
            file.partialBytes += bytes;
            if (file.partialBytes == layerBytes(footprint, layer)) {
                file.layers.set(layer);
                file.missingLayers--;
                filled |= file.missingLayers == 0;
                file.partialBytes = 0;
            }
        }
    }
}
