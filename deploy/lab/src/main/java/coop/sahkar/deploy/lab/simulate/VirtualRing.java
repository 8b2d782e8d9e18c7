package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.worker.ring.AddressedMessage;
import coop.sahkar.worker.stage.StageMessage;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** The simulated network between workers: its links and partitions. */
final class VirtualRing {
    /** The probability that an unreliable network delays or duplicates a message. */
    private static final double REORDER_PROBABILITY = 0.01;

    private final World world;
    private final MessageInterceptor interceptor;
    private final SeededRandom random;
    private final boolean unreliable;
    private final Map<String, VirtualLink> links = new LinkedHashMap<>();

    /** The number of active one-way cuts, by link key. */
    private final SortedMap<String, Integer> cuts = new TreeMap<>();

    VirtualRing(World world, MessageInterceptor interceptor, SeededRandom random) {
        this.world = world;
        this.interceptor = interceptor;
        this.random = random;
        this.unreliable = random.happens(0.5);
    }

    /**
     * Sends a message to the worker that currently has this id.
     *
     * @param firstBlock the first block of the receiving stage
     */
    void send(VirtualWorker from, String toId, int firstBlock, StageMessage message) {
        world.owners().checkMessage(toId, message);
        StageMessage intercepted = interceptor.intercept(message);
        VirtualWorker to = world.worker(toId);
        if (intercepted == null) {
            return;
        }
        if (to == null) {
            world.scheduler()
                    .after(
                            1 + random.below(100),
                            () -> deliverPeerLost(from, toId, "the worker is unknown"));
        } else {
            link(from, to).send(new AddressedMessage(intercepted, firstBlock));
            world.invariants().checkQueues(world, from);
        }
    }

    /** The link to the worker that currently has this id; empty if it has never been used. */
    Optional<VirtualLink> find(VirtualWorker from, String toId) {
        return Optional.ofNullable(links.get(from.id + ">" + toId));
    }

    long outboundBytes(VirtualWorker worker) {
        return links.values().stream()
                .filter(link -> link.from == worker)
                .mapToLong(VirtualLink::outboundBytes)
                .sum();
    }

    long unreadBytes(VirtualWorker worker) {
        return links.values().stream()
                .filter(link -> link.to == worker)
                .mapToLong(VirtualLink::unreadBytes)
                .sum();
    }

    boolean hasRealSize() {
        return world.scenario().realSize() != null;
    }

    private VirtualLink link(VirtualWorker from, VirtualWorker to) {
        return links.computeIfAbsent(
                linkKey(from, to), _ -> new VirtualLink(from, to, this, random.split()));
    }

    private static String linkKey(VirtualWorker from, VirtualWorker to) {
        return from.id + ">" + to.id;
    }

    /** Notifies a worker that its link to another worker broke. */
    void notifyPeerLost(VirtualWorker worker, VirtualWorker lost, String reason) {
        world.scheduler().after(random.below(20), () -> deliverPeerLost(worker, lost.id, reason));
    }

    private static void deliverPeerLost(VirtualWorker worker, String lostId, String reason) {
        if (worker.isUp()) {
            worker.runWhenUnpaused(() -> worker.directory().onPeerLost(lostId, reason));
        }
    }

    /** Whether messages in this direction are currently blocked. */
    boolean isCut(VirtualWorker from, VirtualWorker to) {
        return from.partitionMask() != to.partitionMask() || cuts.containsKey(linkKey(from, to));
    }

    /** Cuts one direction between two workers. */
    void cutOneWay(VirtualWorker from, VirtualWorker to) {
        cuts.merge(linkKey(from, to), 1, Integer::sum);
        linksBetween(from, to).forEach(VirtualLink::startSilenceTimer);
    }

    /** Reverts one {@link #cutOneWay}. */
    void healOneWay(VirtualWorker from, VirtualWorker to) {
        cuts.computeIfPresent(linkKey(from, to), (_, count) -> count > 1 ? count - 1 : null);
        linksBetween(from, to).forEach(VirtualLink::onHealed);
    }

    private List<VirtualLink> linksBetween(VirtualWorker from, VirtualWorker to) {
        return List.of(link(from, to), link(to, from));
    }

    /** Breaks the connections between two healthy workers. */
    void reset(VirtualWorker from, VirtualWorker to) {
        linksBetween(from, to).forEach(VirtualLink::reset);
    }

    void onPartitionsChanged() {
        for (VirtualLink link : List.copyOf(links.values())) {
            if (isCut(link.from, link.to)) {
                link.startSilenceTimer();
            } else {
                link.onHealed();
            }
        }
    }

    void onPaused(VirtualWorker worker) {
        links.values().stream()
                .filter(l -> touches(l, worker))
                .forEach(VirtualLink::startSilenceTimer);
    }

    void onResumed(VirtualWorker worker) {
        links.values().stream().filter(l -> l.to == worker).toList().forEach(VirtualLink::deliver);
    }

    /**
     * Breaks a dead worker's links.
     *
     * @param closesConnections whether its connections are closed rather than going silent
     */
    void onWorkerDied(VirtualWorker worker, boolean closesConnections) {
        for (VirtualLink link : List.copyOf(links.values())) {
            if (link.from == worker) {
                link.resetSenderState();
            }
            if (touches(link, worker)) {
                link.onPeerDied(
                        closesConnections
                                ? random.between(1, 100)
                                : VirtualLink.SILENCE_TIMEOUT_MILLIS - random.below(5000));
            }
        }
    }

    /** Removes the links of a worker that has left permanently. */
    void forget(VirtualWorker worker) {
        links.values().removeIf(link -> touches(link, worker) && !link.isOpen());
    }

    private static boolean touches(VirtualLink link, VirtualWorker worker) {
        return link.from == worker || link.to == worker;
    }

    /** The length of the longest queue at any end of a link. */
    int maxQueued() {
        return links.values().stream().mapToInt(VirtualLink::maxQueued).max().orElse(0);
    }

    /** Decides whether to delay or duplicate one message. */
    boolean shouldReorder(SeededRandom source) {
        return unreliable && source.happens(REORDER_PROBABILITY);
    }

    long nowMillis() {
        return world.nowMillis();
    }

    void at(long millis, Runnable action) {
        world.scheduler().at(millis, action);
    }

    void after(long millis, Runnable action) {
        world.scheduler().after(millis, action);
    }
}
