package coop.sahkar.coordinator.control.assignment;

import com.google.common.hash.Hashing;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Chooses the workers from which another downloads a shard. Rendezvous hashing gives each
 * downloader its own order of the holders, so that they share the load. Pure.
 */
final class PeerSources {
    /** Per shard or draft model, in addition to the published sources. */
    static final int MAX_PEERS = 8;

    private static final Comparator<Peer> BEST_FIRST =
            Comparator.comparing(Peer::lastResort)
                    .thenComparing(peer -> peer.worker().reach() != Reach.DIRECT)
                    .thenComparingInt(Peer::rank);

    /** A holder of some of the wanted layers; a guest is a member's last resort. */
    private record Peer(WorkerPresence worker, BitSet layers, boolean lastResort, int rank) {}

    private PeerSources() {}

    /**
     * Returns peers that together have as many of the layers as possible, direct ones first. Guests
     * cannot crowd out the members from whom a member could download.
     */
    static List<WorkerPresence> choose(
            String downloader,
            HeldShard wanted,
            List<WorkerPresence> holders,
            Predicate<String> isGuest) {
        List<Peer> peers =
                holders.stream()
                        .filter(worker ->
                                worker.isReachable() && !worker.workerId().equals(downloader))
                        .map(worker ->
                                new Peer(
                                        worker,
                                        layers(worker, wanted),
                                        isGuest.test(worker.workerId())
                                                && !isGuest.test(downloader),
                                        rank(downloader, worker)))
                        .filter(peer -> !peer.layers().isEmpty())
                        .sorted(BEST_FIRST)
                        .toList();
        List<Peer> preferred = peers.stream().filter(peer -> !peer.lastResort()).toList();
        return Stream.of(cover(wanted, preferred), cover(wanted, peers), peers)
                .flatMap(List::stream)
                .distinct()
                .limit(MAX_PEERS)
                .sorted(BEST_FIRST)
                .map(Peer::worker)
                .toList();
    }

    /** Takes, at each layer that is still missing, the first peer whose layers reach furthest. */
    private static List<Peer> cover(HeldShard wanted, List<Peer> peers) {
        List<Peer> chosen = new ArrayList<>();
        int layer = wanted.span().first();
        while (layer < wanted.span().end()) {
            Peer best = null;
            int end = layer;
            for (Peer peer : peers) {
                if (peer.layers().nextClearBit(layer) > end) {
                    best = peer;
                    end = peer.layers().nextClearBit(layer);
                }
            }
            if (best != null) {
                chosen.add(best);
            }
            layer = Math.max(end, layer + 1);
        }
        return chosen;
    }

    private static BitSet layers(WorkerPresence worker, HeldShard wanted) {
        BitSet layers = new BitSet();
        for (ShardStatus shard : worker.shards()) {
            if (shard.serving()) {
                addOverlap(layers, new HeldShard(shard.modelId(), shard.span()), wanted);
            }
        }
        worker.onDisk().forEach(held -> addOverlap(layers, held, wanted));
        return layers;
    }

    private static void addOverlap(BitSet layers, HeldShard held, HeldShard wanted) {
        if (held.span().overlaps(wanted.span()) && held.modelId().equals(wanted.modelId())) {
            layers.set(held.span().first(), Math.min(held.span().end(), wanted.span().end()));
        }
    }

    private static int rank(String downloader, WorkerPresence peer) {
        return Hashing.murmur3_32_fixed(downloader.hashCode())
                .hashUnencodedChars(peer.workerId())
                .asInt();
    }
}
