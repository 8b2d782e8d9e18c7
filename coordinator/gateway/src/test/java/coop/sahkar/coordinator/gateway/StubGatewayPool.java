package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.operator.AdoptedModels;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.SignedTicket;
import java.net.InetSocketAddress;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * A base for the fake pools of tests, without TLS, signing keys or a public record. A real pool
 * implements {@link GatewayPool} directly, so that a missing method does not compile.
 */
public abstract class StubGatewayPool implements GatewayPool {
    private final Dashboard dashboard = new Dashboard(() -> PoolState.EMPTY, new SecureRandom());

    @Override
    public Dashboard dashboard() {
        return dashboard;
    }

    @Override
    public AuditCounts auditCounts() {
        return new AuditCounts();
    }

    @Override
    public void modelFailed(String modelId, String cause) {}

    @Override
    public void modelResponded(String modelId) {}

    @Override
    public ModelDemand demand() {
        return new ModelDemand(time()::unixMillis);
    }

    @Override
    public OptionalInt loadPercent(String modelId) {
        return OptionalInt.empty();
    }

    @Override
    public Map<String, List<String>> aliases() {
        return Map.of();
    }

    @Override
    public ModelDefaultsStatus defaults(String modelId) {
        return ModelDefaultsStatus.getDefaultInstance();
    }

    @Override
    public ModelTask task(String modelId) {
        return ModelTask.GENERATION;
    }

    @Override
    public boolean readsImages(String modelId) {
        return false;
    }

    @Override
    public OptionalLong freeDiskBytes() {
        return OptionalLong.empty();
    }

    @Override
    public Transport transport() {
        return Transport.OPEN;
    }

    @Override
    public String createJoinToken(Actor issuer, int minutes) {
        return createAccountToken(issuer, Role.WORKER, minutes);
    }

    @Override
    public String createAccountToken(Actor owner, Role role, int minutes) {
        throw new IllegalArgumentException(NO_JOIN_TOKENS);
    }

    @Override
    public Optional<InetSocketAddress> relayAddress(String workerId) {
        return Optional.empty();
    }

    @Override
    public @Nullable Ticket verifyTicket(SignedTicket signed) {
        return null;
    }

    @Override
    public @Nullable SealedTicket signTicket(Ticket ticket) {
        return null;
    }

    @Override
    public Optional<Checkpoint> checkpoint(MerkleLog record) {
        return Optional.empty();
    }

    @Override
    public Optional<AdoptedModels> adoptedModels() {
        return Optional.empty();
    }

    @Override
    public List<String> coordinators() {
        return List.of();
    }

    @Override
    public boolean isAwaitingWorkers(String model) {
        return false;
    }

    @Override
    public long sunsetAtMillis(String model) {
        return 0;
    }

    @Override
    public CompletableFuture<ModelFit> fit(Candidate model) {
        return CompletableFuture.completedFuture(new PoolCapacity(status()).compareMemory(model));
    }

    @Override
    public CompletableFuture<ListFitsReply> listFits() {
        return CompletableFuture.completedFuture(ListFitsReply.getDefaultInstance());
    }
}
