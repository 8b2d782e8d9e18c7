package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.limits.DailyUsageWriter;
import coop.sahkar.coordinator.limits.LocalAccountLimiter;
import coop.sahkar.coordinator.limits.PoolAccountLimiter;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import io.grpc.BindableService;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Wires up a coordinator's rate limiting: its local counters, their exchange with the leader, and
 * the access control that uses them.
 */
public final class LimitsManager implements AutoCloseable {
    private final ReplicatedLog log;
    private final LongSupplier unixMillis;
    private final LocalAccountLimiter local;
    private final DailyUsageWriter dailyUsageLoop;
    private final LeaderLimitsClient leaderClient;
    private final LimitsService service;
    private final CoordinatorPasses passes;

    /**
     * Creates the components.
     *
     * @param transport used to connect to other coordinators
     * @param gateways supplies the {@code host:port} of the pool's other coordinators
     * @param unixMillis the wall clock
     */
    public LimitsManager(
            ReplicatedLog log,
            TicketSigner signer,
            Transport transport,
            Supplier<List<String>> gateways,
            LongSupplier unixMillis,
            Time time) {
        this.log = log;
        this.unixMillis = unixMillis;
        this.local = new LocalAccountLimiter(log, time::monotonicMillis, unixMillis);
        this.passes = new CoordinatorPasses(log, signer, unixMillis);
        this.dailyUsageLoop = new DailyUsageWriter(log, local, time);
        this.leaderClient = new LeaderLimitsClient(transport, gateways, passes, time);
        this.service = new LimitsService(log, local, passes);
    }

    public CoordinatorPasses passes() {
        return passes;
    }

    /** Starts persisting the daily usage counters. */
    public void start() {
        dailyUsageLoop.start();
    }

    /** Returns the gRPC service that other coordinators call. */
    public BindableService service() {
        return service;
    }

    /**
     * Creates the gateway's access control.
     *
     * @param hostKeyHash the hash of the operator key in this coordinator's data directory
     */
    public AccessControl createAccessControl(String hostKeyHash, SecureRandom random) {
        return new AccessControl(
                new ApiKeyAuthenticator(log, hostKeyHash, unixMillis),
                new PoolAccountLimiter(log, local, leaderClient),
                new AccountService(log, random, unixMillis),
                () -> log.isLeader() ? Optional.of(local.usage()) : Optional.empty());
    }

    @Override
    public void close() {
        dailyUsageLoop.close();
        leaderClient.close();
    }
}
