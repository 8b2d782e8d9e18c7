package coop.sahkar.coordinator;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.coordinator.control.GatewayAddresses;
import coop.sahkar.coordinator.control.tunnel.ModelSources;
import coop.sahkar.coordinator.control.tunnel.PublisherService;
import coop.sahkar.coordinator.control.tunnel.RelayService;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.liveness.ShardStatus;
import coop.sahkar.coordinator.liveness.SourceMonitor;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.relay.RelayManager;
import coop.sahkar.coordinator.relay.RelayTokens;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.proto.time.Time;
import java.security.SecureRandom;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.stream.Stream;

/** A coordinator's relay, and the download sources that depend on it. */
record RelayComponents(
        RelayManager manager,
        RelayTokens tokens,
        RelayService service,
        PublisherService publishers,
        SourceMonitor monitor,
        ModelSources sources) {

    static RelayComponents of(
            String id,
            GatewayAddresses gateways,
            RatisLog log,
            Liveness liveness,
            SecureRandom random,
            LongSupplier unixMillis,
            Time time) {
        RelayTokens tokens = new RelayTokens(HmacSecret.generate(random));
        RelayManager manager =
                new RelayManager(
                        gateways::own,
                        liveness.leases(),
                        () -> log.state().policy().relayBytesPerSecond(),
                        time);
        PublisherService publishers = new PublisherService(id, manager, tokens, gateways::peers);
        log.onChange(publishers::sendCoordinators);
        SourceMonitor monitor = new SourceMonitor(log, publishers::isOffered, time);
        return new RelayComponents(
                manager,
                tokens,
                new RelayService(manager, tokens, publishers, liveness, log, unixMillis),
                publishers,
                monitor,
                new ModelSources(publishers, gateways::relays, monitor::isDown));
    }

    /** Returns the sources from which this coordinator itself can download a model. */
    List<String> localSources(String modelId, PoolState state, Collection<WorkerPresence> workers) {
        Stream<String> holders =
                workers.stream()
                        .filter(worker ->
                                Stream.concat(
                                                worker.onDisk().stream().map(HeldShard::modelId),
                                                // An engine's worker has the key-value section.
                                                worker.shards().stream().map(ShardStatus::modelId))
                                        .anyMatch(modelId::equals))
                        .limit(ModelRecord.MAX_SOURCES)
                        .flatMap(worker ->
                                manager
                                        .proxyEndpoint(worker.workerId())
                                        .or(() ->
                                                Optional.ofNullable(
                                                                state.workers()
                                                                        .get(worker.workerId()))
                                                        .map(WorkerRecord::endpoint))
                                        .stream());
        return Stream.concat(publishers.localEndpoints(modelId).stream(), holders)
                .map(endpoint -> "sahkar://" + endpoint)
                .toList();
    }

    /** Sets the listener that runs when the sources of a model may have changed. */
    void onSourcesChanged(Runnable listener) {
        publishers.onChange(listener);
        monitor.onChange(listener);
    }
}
