package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.ModelNames;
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

/**
 * What the gateway needs of a coordinator. Methods answer from memory, without waiting, unless they
 * say more.
 */
public interface GatewayPool {
    /** The coordinator's clock and timeout factor. */
    Time time();

    /** Draws routes. */
    RouteSelector routes();

    /** Who may ask, and how much. */
    AccessControl gate();

    /** Draws the next routes of running generations. */
    RouteRepairer repairs();

    /** Is told of the repairs that the gateway itself begins, and of those that worked. */
    RepairTracker repairLog();

    /** Who pays for callers, whose turn weighs how much, and where use is counted. */
    UsageService usage();

    /** What audits came to. */
    default AuditCounts audits() {
        return new AuditCounts();
    }

    /** Reports that a request for a model hit a compute fault on every route. */
    default void modelFailed(String modelId, String cause) {}

    /** Reports that a model completed a response. */
    default void modelResponded(String modelId) {}

    /** Every published model, by name. */
    List<ModelStatus> models();

    /**
     * The models that {@code idOrName} can mean: none, one, or several of the same name. Ollama's
     * clients put a tag behind it.
     */
    default List<ModelStatus> modelsNamed(String idOrName) {
        List<ModelStatus> all = models();
        List<ModelStatus> exact =
                all.stream().filter(model -> model.getModelId().equals(idOrName)).toList();
        String name = ModelNames.bare(idOrName);
        return exact.isEmpty()
                ? all.stream().filter(model -> model.getName().equals(name)).toList()
                : exact;
    }

    /** How the pool fares. */
    PoolStatus status();

    /** Whether the coordinator knows a leader and has applied what was committed. */
    boolean ready();

    /** Room on the disk that its state is written to; empty where none is. */
    default OptionalLong freeDiskBytes() {
        return OptionalLong.empty();
    }

    /** How this process speaks with workers, and who may speak with it. */
    default Transport transport() {
        return Transport.OPEN;
    }

    /**
     * A token, in one line, with which one worker joins; waits for the log.
     *
     * @throws IllegalArgumentException where none is needed
     */
    default String invitation(int minutes) {
        throw new IllegalArgumentException(
                "This pool has no certificates: a machine joins it without a token.");
    }

    /** What operators have its machine do. */
    default OperatorTools tools() {
        return OperatorTools.NONE;
    }

    /** The coordinator's own gRPC services, served beside the gateway's. */
    List<BindableService> services();

    /** Where this process reaches a worker that its coordinator relays to; empty for any other. */
    default Optional<InetSocketAddress> relayDoor(String workerId) {
        return Optional.empty();
    }

    /**
     * The ticket of a session that some coordinator of the pool has signed, also one that expired
     * not too long ago; null if nobody has.
     */
    default @Nullable Ticket ticketOf(SignedTicket signed) {
        return null;
    }

    /** Signs a ticket for whoever goes on with its session; null where nobody can sign. */
    default @Nullable SealedTicket seal(Ticket ticket) {
        return null;
    }

    /** Where the pool's coordinators are reached, {@code host:port}. */
    default List<String> coordinators() {
        return List.of();
    }

    /**
     * Whether workers of a model have not been heard of since this coordinator started, a moment
     * ago: they are likely to serve on.
     *
     * @param model its id, or a name that only one model has
     */
    default boolean awaitsWorkers(String model) {
        return false;
    }

    /**
     * Unix time from which a model is withdrawn, in milliseconds; 0 when it stays.
     *
     * @param model its id, or a name that only one model has
     */
    default long goneAtMillis(String model) {
        return 0;
    }

    /** Most generations that may run through this gateway at once. */
    int maxConcurrentGenerations();

    /** Most requests that may wait for room at once. */
    int maxWaitingGenerations();

    /** How long a request may wait for room. */
    int maxWaitMillis();

    /** Most tokens of an answer whose caller set no length. */
    int defaultAnswerTokens();

    /** How long workers may keep a finished chat for its next turn; 0: not at all. */
    int restingSessionMillis();

    /**
     * Most tokens, prompt and answer together, that a session of a model may hold.
     *
     * @param model its id, or a name that only one model has
     * @return 0 if there is no such model
     */
    int contextLength(String model);
}
