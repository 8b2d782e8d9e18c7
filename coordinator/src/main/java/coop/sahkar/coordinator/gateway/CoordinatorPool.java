package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.gateway.core.GatewayPool;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SignedTicket;
import io.grpc.BindableService;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/** Adapts a coordinator in this process to {@link GatewayPool}. */
record CoordinatorPool(Coordinator coordinator, OperatorTools operatorTools)
        implements GatewayPool {
    @Override
    public Time time() {
        return coordinator.time();
    }

    @Override
    public RouteSelector routes() {
        return coordinator.routes();
    }

    @Override
    public AccessControl accessControl() {
        return coordinator.accessControl();
    }

    @Override
    public RouteRepairer repairs() {
        return coordinator.repairs();
    }

    @Override
    public RepairTracker repairLog() {
        return coordinator.repairLog();
    }

    @Override
    public UsageService usage() {
        return coordinator.usage();
    }

    @Override
    public AuditCounts auditCounts() {
        return coordinator.audits().counts();
    }

    @Override
    public void modelFailed(String modelId, String cause) {
        coordinator.modelFaults().record(modelId, cause);
    }

    @Override
    public void modelResponded(String modelId) {
        coordinator.modelFaults().clear(modelId);
    }

    @Override
    public List<ModelStatus> models() {
        return coordinator.models();
    }

    @Override
    public PoolStatus status() {
        return coordinator.status();
    }

    @Override
    public boolean isReady() {
        return coordinator.isReady();
    }

    @Override
    public OptionalLong freeDiskBytes() {
        return OptionalLong.of(coordinator.freeDiskBytes());
    }

    @Override
    public Transport transport() {
        return coordinator.transport();
    }

    @Override
    public String createJoinToken(int minutes) {
        return transport().tls().isPresent()
                ? coordinator.createJoinToken(minutes)
                : GatewayPool.super.createJoinToken(minutes);
    }

    @Override
    public List<BindableService> services() {
        return coordinator.services();
    }

    @Override
    public Optional<InetSocketAddress> relayAddress(String workerId) {
        return coordinator.relayAddress(workerId);
    }

    @Override
    public @Nullable Ticket verifyTicket(SignedTicket signed) {
        return coordinator.verifyTicket(signed);
    }

    @Override
    public SealedTicket signTicket(Ticket ticket) {
        return coordinator.seal(ticket);
    }

    @Override
    public List<String> coordinators() {
        return coordinator.gateways();
    }

    @Override
    public boolean isAwaitingWorkers(String model) {
        return coordinator.awaitsWorkers(model);
    }

    @Override
    public int maxConcurrentGenerations() {
        return coordinator.pool().state().policy().maxConcurrentGenerations();
    }

    @Override
    public int maxWaitingGenerations() {
        return coordinator.pool().state().policy().maxWaitingGenerations();
    }

    @Override
    public int maxWaitMillis() {
        return coordinator.pool().state().policy().maxWaitMillis();
    }

    @Override
    public int defaultMaxTokens() {
        return coordinator.pool().state().policy().defaultMaxTokens();
    }

    @Override
    public int sessionCacheMillis() {
        return coordinator.pool().state().policy().prefixCacheMillis();
    }

    @Override
    public long sunsetAtMillis(String model) {
        List<ModelRecord> found = coordinator.pool().state().modelsNamed(model);
        return found.size() == 1 ? found.getFirst().withdrawnAtMillis() : 0;
    }

    @Override
    public int contextLength(String model) {
        return coordinator.contextLength(model);
    }
}
