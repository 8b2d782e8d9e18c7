package coop.sahkar.coordinator.control;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.limits.DailyUsageWriter;
import coop.sahkar.coordinator.limits.LocalAccountLimiter;
import coop.sahkar.coordinator.limits.PoolAccountLimiter;
import coop.sahkar.coordinator.state.ReplicatedLog;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import io.grpc.BindableService;
import java.security.SecureRandom;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The limits of the pool as one coordinator keeps and shares them, and the door they stand at. */
public final class LimitsManager implements AutoCloseable {
    private final ReplicatedLog log;
    private final LongSupplier unixMillis;
    private final LocalAccountLimiter own;
    private final DailyUsageWriter days;
    private final LeaderLimitsClient leader;
    private final LimitsService service;

    /**
     * @param transport how the other coordinators are dialled
     * @param gateways where the other coordinators of the pool are reached, {@code host:port}
     * @param unixMillis Unix time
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
        this.own = new LocalAccountLimiter(log, time::monotonicMillis, unixMillis);
        CoordinatorPasses passes = new CoordinatorPasses(log, signer, unixMillis);
        this.days = new DailyUsageWriter(log, own, time);
        this.leader = new LeaderLimitsClient(transport, gateways, passes, time);
        this.service = new LimitsService(log, own, passes);
    }

    /** Begins to write down what the day's limits count. */
    public void start() {
        days.start();
    }

    /** For the other coordinators. */
    public BindableService service() {
        return service;
    }

    /**
     * The door.
     *
     * @param hostKeyHash hash of the key in this coordinator's data folder
     */
    public AccessControl gate(String hostKeyHash, SecureRandom random) {
        return new AccessControl(
                new ApiKeyAuthenticator(log, hostKeyHash),
                new PoolAccountLimiter(log, own, leader),
                new AccountService(log, random, unixMillis),
                () -> log.leads() ? Optional.of(own.used()) : Optional.empty());
    }

    @Override
    public void close() {
        days.close();
        leader.close();
    }
}
