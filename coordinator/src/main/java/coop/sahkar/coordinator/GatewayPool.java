package coop.sahkar.coordinator;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.InvitationService;
import coop.sahkar.coordinator.audit.AuditCounts;
import coop.sahkar.coordinator.control.CoordinatorPasses;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.control.status.PoolHealth;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.operator.AdoptedModels;
import coop.sahkar.coordinator.routing.ModelDemand;
import coop.sahkar.coordinator.routing.RepairTracker;
import coop.sahkar.coordinator.routing.RouteRepairer;
import coop.sahkar.coordinator.routing.RouteSelector;
import coop.sahkar.coordinator.state.ModelTask;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.usage.UsageService;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.record.Checkpoint;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.proto.v1.WorkerStatus;
import io.grpc.BindableService;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The gateway's view of its coordinator. Methods return from memory without blocking, unless
 * documented otherwise.
 */
public interface GatewayPool {
    String NO_LEADER =
            "the coordinators have no leader yet, or this one has not caught up; wait, and check that a majority of them runs";

    /** Why a pool without TLS issues no join token. */
    String NO_JOIN_TOKENS = "This pool has no certificates: a machine joins it without a token.";

    /** The coordinator's clock and timeout factor. */
    Time time();

    /** Selects routes for new requests. */
    RouteSelector routes();

    /** Authenticates callers and tracks their rate limits. */
    AccessControl accessControl();

    /** Who may use the pool, and the limits that apply. */
    default AccessPolicy access() {
        return accessControl().accounts().localState().accounts().access();
    }

    /** Tells guests' workers from members'. */
    default WorkerStandings standings() {
        return new WorkerStandings(accessControl().accounts().localState());
    }

    /** Selects replacement routes for running generations. */
    RouteRepairer repairs();

    /** Records the repairs that the gateway starts, and those that succeed. */
    RepairTracker repairLog();

    /** Resolves payers and queue weights, and records usage. */
    UsageService usage();

    /** The pool's totals, events and labels. */
    Dashboard dashboard();

    /** Counts of audit outcomes. */
    AuditCounts auditCounts();

    /** Reports that a request for a model hit a compute fault on every route. */
    void modelFailed(String modelId, String cause);

    /** Reports that a model completed a response. */
    void modelResponded(String modelId);

    /** Collects the requests that decide which models are loaded. */
    ModelDemand demand();

    /** How far a model, by id, has been loaded; empty unless it is loading. */
    OptionalInt loadPercent(String modelId);

    /** The policy's aliases, each with its models in the order of preference. */
    Map<String, List<String>> aliases();

    /** Every published model, by name. */
    List<ModelStatus> models();

    /**
     * Returns the models that match {@code idOrName}: none, one, or several with the same name. See
     * {@link ModelNames#match}.
     */
    default List<ModelStatus> modelsNamed(String idOrName) {
        return ModelNames.match(
                idOrName, models(), ModelStatus::getModelId, model -> !model.getNameIsTaken());
    }

    /** What the model with this id computes; generation if there is no such model. */
    ModelTask task(String modelId);

    /** True if the model with this id has a projector. */
    boolean readsImages(String modelId);

    /** The request defaults of the model with this id; none if there is no such model. */
    ModelDefaultsStatus defaults(String modelId);

    PoolStatus status();

    /**
     * Updates what the status says about model files that are served in place. Their drive is not
     * polled, so this is called when a user asks. The result completes within about a second.
     */
    default CompletableFuture<?> checkModelFiles() {
        return CompletableFuture.completedFuture(true);
    }

    default PoolHealth health() {
        PoolStatus status = status();
        return new PoolHealth(
                status.getCoordinatorId(),
                status.getLeaderId(),
                status.getGeneration(),
                status.getWorkersList().stream().filter(WorkerStatus::getPresent).count());
    }

    /** Plans a model without changing the pool; fails if too many plans are queued. */
    CompletableFuture<ModelFit> fit(Candidate model);

    /** Plans the well-known and the unavailable models; fails like {@link #fit}. */
    CompletableFuture<ListFitsReply> listFits();

    /**
     * Says why writes or generation do not work at this coordinator; empty if they do. It names no
     * worker.
     */
    default Optional<String> unreadiness() {
        return Optional.empty();
    }

    /**
     * Says what to do while the pool's feature level is too low for this release to serve; empty
     * otherwise.
     */
    default Optional<String> belowBaseline() {
        return Optional.empty();
    }

    /** The id of the coordinators' Raft group; empty without one. */
    default Optional<UUID> groupId() {
        return Optional.empty();
    }

    /** Free space on the disk that holds the coordinator's state; empty if it has no disk state. */
    OptionalLong freeDiskBytes();

    /** How this process connects to workers and authenticates peers. */
    Transport transport();

    /**
     * Creates a one-line join token for one worker. Blocks on the Raft log.
     *
     * @throws IllegalArgumentException if the pool needs no join tokens
     */
    String createJoinToken(Actor issuer, int minutes);

    /**
     * Creates a join token for one node that then belongs to an account. Blocks on the Raft log.
     *
     * @throws IllegalArgumentException if the pool needs no join tokens
     */
    String createAccountToken(Actor owner, Role role, int minutes);

    /** Creates, lists and revokes invitation links. */
    default InvitationService invitations() {
        return new InvitationService(accessControl().accounts(), transport(), time());
    }

    /** The coordinator's own gRPC services, served beside the gateway's. */
    List<BindableService> services();

    /**
     * Returns the local address of a worker relayed by this coordinator; empty for other workers.
     */
    Optional<InetSocketAddress> relayAddress(String workerId);

    /**
     * Returns the ticket if a coordinator of the pool signed it, even if it expired recently;
     * otherwise null.
     */
    @Nullable Ticket verifyTicket(SignedTicket signed);

    /** Signs a ticket for resuming its session; null if no signing key is available. */
    @Nullable SealedTicket signTicket(Ticket ticket);

    /**
     * Signs a version of the public record; empty if it has no entries or there is no signing key.
     */
    Optional<Checkpoint> checkpoint(MerkleLog record);

    /** Publishes what the members adopt; empty if this pool cannot. */
    Optional<AdoptedModels> adoptedModels();

    /** The addresses of the pool's coordinators, as {@code host:port}. */
    List<String> coordinators();

    /** The coordinators to which requests can be forwarded; empty if this pool has no Raft log. */
    default Optional<CoordinatorPeers> peers() {
        return Optional.empty();
    }

    /**
     * True if this coordinator has just started and the model's workers, which are probably still
     * serving, have not reported yet.
     *
     * @param model the model's id or unique name
     */
    boolean isAwaitingWorkers(String model);

    /**
     * Returns the Unix time in milliseconds at which a model is withdrawn; 0 if none is scheduled.
     *
     * @param model the model's id or unique name
     */
    long sunsetAtMillis(String model);

    /** The maximum number of generations running through this gateway. */
    int maxConcurrentGenerations();

    /** The maximum number of requests in the admission queue. */
    int maxWaitingGenerations();

    /** How long a request may wait in the admission queue. */
    int maxWaitMillis();

    /** The completion token limit for requests that set none; 0 for no limit. */
    int defaultMaxTokens();

    /**
     * How long workers may cache a finished chat's session for its next turn; 0 disables caching.
     */
    int sessionCacheMillis();

    /**
     * Returns the maximum number of prompt and completion tokens in a session.
     *
     * @param model the model's id or unique name
     * @return 0 if there is no such model
     */
    int contextLength(String model);

    /** Returns an error with the machines' names, and with what is known about why they failed. */
    default Problem explain(Problem problem) {
        return problem;
    }

    /**
     * Where the gateway keeps copies of its prefix cache index.
     *
     * @param peers supplies the other coordinators' addresses
     */
    record IndexReplicas(Path file, Supplier<List<String>> peers, CoordinatorPasses passes) {}

    /** Empty if this pool has no disk state. */
    default Optional<IndexReplicas> indexReplicas() {
        return Optional.empty();
    }

    /** Where the gateway keeps its recent responses' donors; empty without disk state. */
    default Optional<Path> responsesFile() {
        return Optional.empty();
    }
}
