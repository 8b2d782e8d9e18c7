package coop.sahkar.worker.agent.control;

import com.google.common.collect.Maps;
import com.google.protobuf.ByteString;
import coop.sahkar.base.net.AddressScope;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.MeasurePeers;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.proto.v1.RendezvousCall;
import coop.sahkar.proto.v1.Revocations;
import coop.sahkar.proto.v1.Welcome;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerLeaving;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import coop.sahkar.worker.agent.config.DetachCause;
import coop.sahkar.worker.agent.config.ReconnectPolicy;
import io.grpc.Channel;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.random.RandomGenerator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds a control link to every coordinator: those the donor configured and those they advertise. A
 * link is dropped once it is detached and no coordinator advertises it. All links are confined to
 * one thread.
 */
public final class ControlLinks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ControlLinks.class);
    private static final int MAX_COORDINATORS = 32;
    private static final long GOODBYE_MILLIS = 2000;

    private final Time time;
    private final WorkerHello hello;
    private final Supplier<WorkerReport.Builder> reports;
    private final ControlEvents events;
    private final ReconnectPolicy pace;
    private final RandomGenerator random;
    private final Transport transport;
    private final ScheduledExecutorService executor;
    private final Map<String, ControlLink> links = new LinkedHashMap<>();
    private final Map<String, String> addressById = new LinkedHashMap<>();
    private final Map<String, String> aliases = new LinkedHashMap<>();
    private final Set<String> seeds = new LinkedHashSet<>();
    private final Map<String, List<String>> advertised = new LinkedHashMap<>();
    private final Set<String> attached = ConcurrentHashMap.newKeySet();
    private volatile Map<String, Channel> channels = Map.of();

    /** The advertised addresses of coordinators that this worker reaches over loopback. */
    private final Set<String> bypassed = new LinkedHashSet<>();

    private String discovered = "";

    public ControlLinks(
            WorkerHello hello,
            Supplier<WorkerReport.Builder> reports,
            ControlEvents events,
            ReconnectPolicy pace,
            RandomGenerator random,
            Transport transport,
            Time time) {
        this.time = time;
        this.hello = hello;
        this.reports = reports;
        this.events = events;
        this.pace = pace;
        this.random = random;
        this.transport = transport;
        this.executor = time.newScheduler("control");
    }

    /** Connects to these coordinators, and then to those they advertise. */
    public void start(List<String> coordinators) {
        executor.execute(() -> {
            seeds.addAll(coordinators);
            coordinators.forEach(this::add);
        });
    }

    /**
     * Connects to an address that nobody vouches for; if the pool is there, it replaces the
     * configured ones.
     */
    void tryAddress(String coordinator) {
        executor.execute(() -> {
            ControlLink previous =
                    discovered.equals(coordinator)
                                    || attached.contains(discovered)
                                    || seeds.contains(discovered)
                            ? null
                            : links.remove(discovered);
            if (previous != null) {
                previous.closeSilently();
            }
            if (!links.containsKey(coordinator)) {
                discovered = coordinator;
                add(coordinator);
            }
        });
    }

    /** Returns all known coordinators as host:port, attached ones first. */
    public List<String> known() {
        return List.copyOf(channels.keySet());
    }

    /**
     * Returns their channels in the same order, so that other calls need no TLS handshake of their
     * own.
     */
    public Map<String, Channel> channels() {
        return channels;
    }

    /** True if at least one coordinator has accepted this worker. */
    public boolean isAttached() {
        return !attached.isEmpty();
    }

    /** Sends a report to every coordinator immediately. */
    public void reportNow() {
        if (!executor.isShutdown()) {
            executor.execute(() -> links.values().forEach(ControlLink::reportNow));
        }
    }

    /** Sends measured peer latencies to one coordinator. */
    public void reportLatencies(String coordinator, PeerLatencies latencies) {
        send(coordinator, WorkerMessage.newBuilder().setLatencies(latencies).build());
    }

    /** Sends a message to one coordinator, if it is attached. */
    public void send(String coordinator, WorkerMessage message) {
        if (!executor.isShutdown()) {
            executor.execute(() -> {
                ControlLink link = links.get(coordinator);
                if (link != null) {
                    link.send(message);
                }
            });
        }
    }

    private void add(String coordinator) {
        boolean acceptable =
                !coordinator.isEmpty()
                        && coordinator.length() <= Limits.MAX_ENDPOINT
                        && links.size() < MAX_COORDINATORS;
        if (!acceptable || links.containsKey(coordinator)) {
            return;
        }
        ControlLink link =
                new ControlLink(
                        coordinator,
                        hello,
                        reports,
                        new LinkListener(),
                        executor,
                        pace,
                        random,
                        transport,
                        time);
        links.put(coordinator, link);
        updateKnown();
        link.start();
    }

    private void updateKnown() {
        List<String> ordered = new ArrayList<>(links.keySet());
        ordered.removeAll(aliases.keySet());
        ordered.sort(Comparator.comparing(coordinator -> !attached.contains(coordinator)));
        channels =
                Maps.toMap(
                        ordered, address -> Objects.requireNonNull(links.get(address)).channel());
    }

    /** The way over the public address is slower, and many routers have none from inside. */
    private void bypass(String coordinator, String publicAddress) {
        if (!publicAddress.isEmpty()
                && AddressScope.ofEndpoint(coordinator) == AddressScope.MACHINE
                && AddressScope.ofEndpoint(publicAddress) != AddressScope.MACHINE) {
            bypassed.add(publicAddress);
            events.onPublicAddress(coordinator, publicAddress);
        }
    }

    /** Applies a coordinator's member list; drops detached links that are no longer advertised. */
    private void updateMembership(String coordinator, List<String> gateways) {
        advertised.put(coordinator, gateways);
        gateways.stream()
                .findFirst()
                .filter(_ -> attached.contains(coordinator))
                .ifPresent(own -> bypass(coordinator, own));
        gateways.stream().filter(address -> !bypassed.contains(address)).forEach(this::add);
        Set<String> wanted = new LinkedHashSet<>(seeds);
        wanted.addAll(attached);
        advertised.values().forEach(wanted::addAll);
        for (String address : List.copyOf(links.keySet())) {
            ControlLink link = links.get(address);
            if (link != null && !wanted.contains(address)) {
                LOG.info("{} is no longer a coordinator", address);
                link.closeSilently();
                links.remove(address);
                addressById.values().remove(address);
                aliases.remove(address);
            }
        }
        updateKnown();
        events.onCoordinators(coordinator, List.copyOf(links.keySet()));
    }

    /**
     * Reconnects to the other addresses of a lost coordinator, since it may return at one of them.
     */
    private void reconnectAliasesOf(String lost) {
        for (Map.Entry<String, String> alias : List.copyOf(aliases.entrySet())) {
            if (lost.equals(addressById.get(alias.getValue()))) {
                aliases.remove(alias.getKey());
                links.remove(alias.getKey());
                add(alias.getKey());
            }
        }
    }

    private final class LinkListener implements ControlEvents {
        @Override
        public void onWelcome(String coordinator, Welcome welcome) {
            events.onRelayToken(coordinator, welcome.getRelayToken());
            if (coordinator.equals(discovered)) {
                seeds.clear();
                seeds.add(coordinator);
            }
            bypass(coordinator, welcome.getRelayAddress());
            String previous = addressById.put(welcome.getCoordinatorId(), coordinator);
            ControlLink older = previous == null ? null : links.get(previous);
            if (older != null && !previous.equals(coordinator)) {
                // Same coordinator at another address. Two streams would compete for one worker id,
                // and the coordinator keeps the newer one.
                LOG.debug("{} and {} are the same coordinator", previous, coordinator);
                older.closeSilently();
                attached.remove(previous);
                aliases.put(previous, welcome.getCoordinatorId());
            }
            aliases.remove(coordinator);
            attached.add(coordinator);
            events.onWelcome(coordinator, welcome);
            updateMembership(coordinator, welcome.getCoordinatorsList());
        }

        @Override
        public void onCoordinators(String coordinator, List<String> gateways) {
            updateMembership(coordinator, gateways);
        }

        @Override
        public void onNotice(PoolNotice notice) {
            events.onNotice(notice);
        }

        @Override
        public void onClock(String coordinator, long unixMillis) {
            events.onClock(coordinator, unixMillis);
        }

        @Override
        public void onRelayToken(String coordinator, ByteString relayToken) {
            events.onRelayToken(coordinator, relayToken);
        }

        @Override
        public void onReachability(String coordinator, Optional<String> failure) {
            events.onReachability(coordinator, failure);
        }

        @Override
        public void onAssignment(String coordinator, Assignment assignment) {
            events.onAssignment(coordinator, assignment);
        }

        @Override
        public void onMeasurePeers(String coordinator, MeasurePeers measure) {
            events.onMeasurePeers(coordinator, measure);
        }

        @Override
        public void onRendezvous(String coordinator, RendezvousCall call) {
            events.onRendezvous(coordinator, call);
        }

        @Override
        public void onRevocations(String coordinator, Revocations revocations) {
            events.onRevocations(coordinator, revocations);
        }

        @Override
        public void onDetached(String coordinator, String reason, DetachCause cause) {
            attached.remove(coordinator);
            advertised.remove(coordinator);
            reconnectAliasesOf(coordinator);
            updateKnown();
            events.onDetached(coordinator, reason, cause);
        }
    }

    /** Tells all coordinators that the worker is about to leave and should get no new work. */
    public void announceLeaving(WorkerLeaving reason) {
        if (!executor.isShutdown()) {
            executor.execute(() -> links.values().forEach(link -> link.announceLeaving(reason)));
        }
    }

    /**
     * Tells all coordinators that the worker is leaving, and waits briefly for the links to close.
     */
    public void leave(WorkerLeaving reason) {
        try {
            List<ControlLink> closing =
                    CompletableFuture.supplyAsync(
                                    () -> {
                                        links.values().forEach(link -> link.leave(reason));
                                        return new ArrayList<>(links.values());
                                    },
                                    executor)
                            .join();
            for (ControlLink link : closing) {
                link.awaitTermination(time.stretch(GOODBYE_MILLIS));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        if (!executor.isShutdown()) {
            executor.execute(() -> links.values().forEach(ControlLink::closeSilently));
        }
        executor.shutdown();
        try {
            if (!executor.awaitTermination(GOODBYE_MILLIS, TimeUnit.MILLISECONDS)) {
                LOG.debug("the control thread is still busy");
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
