package coop.sahkar.coordinator.gateway.access;

import static coop.sahkar.coordinator.gateway.access.Location.CA_KEY_HOLDER;
import static coop.sahkar.coordinator.gateway.access.Location.LEADER;
import static coop.sahkar.coordinator.gateway.access.Location.OWNER;
import static coop.sahkar.coordinator.gateway.access.Location.PREFER_LEADER;
import static coop.sahkar.coordinator.gateway.access.Permission.ACCOUNT_HOLDER;
import static coop.sahkar.coordinator.gateway.access.Permission.ANYONE;
import static coop.sahkar.coordinator.gateway.access.Permission.ANY_NODE;
import static coop.sahkar.coordinator.gateway.access.Permission.COORDINATOR_NODE;
import static coop.sahkar.coordinator.gateway.access.Permission.INVITER;
import static coop.sahkar.coordinator.gateway.access.Permission.KEY_HOLDER;
import static coop.sahkar.coordinator.gateway.access.Permission.MEMBER;
import static coop.sahkar.coordinator.gateway.access.Permission.MEMBER_OR_HOST;
import static coop.sahkar.coordinator.gateway.access.Permission.MONITORING;
import static coop.sahkar.coordinator.gateway.access.Permission.OPERATOR;
import static coop.sahkar.coordinator.gateway.access.Permission.PERSON;
import static coop.sahkar.coordinator.gateway.access.Permission.PERSON_OR_HOST;
import static coop.sahkar.coordinator.gateway.access.Permission.PUBLISHER_NODE;
import static coop.sahkar.coordinator.gateway.access.Permission.USER;
import static coop.sahkar.coordinator.gateway.access.Permission.VOTER;
import static coop.sahkar.coordinator.gateway.access.Permission.WORKER_NODE;
import static coop.sahkar.coordinator.gateway.access.ReasonRule.FOR_ADOPTED_SETTINGS;
import static coop.sahkar.coordinator.gateway.access.ReasonRule.FOR_EXCLUSION;
import static coop.sahkar.coordinator.gateway.access.ReasonRule.FOR_OTHERS_IF_MEMBERS_DECIDE;
import static coop.sahkar.coordinator.gateway.access.ReasonRule.OPTIONAL;
import static coop.sahkar.coordinator.gateway.access.ReasonRule.REQUIRED;
import static coop.sahkar.coordinator.gateway.access.VisitorView.LABELS_UNLESS_NONE;
import static coop.sahkar.coordinator.gateway.access.VisitorView.LABELS_UNLESS_NONE_AND_KEY_REQUIRED;
import static coop.sahkar.coordinator.gateway.access.VisitorView.LABELS_UNLESS_NONE_AND_PUBLIC;
import static coop.sahkar.coordinator.gateway.access.VisitorView.LABELS_UNLESS_NONE_OR_OWN;
import static coop.sahkar.coordinator.gateway.access.VisitorView.NAMES_ONLY;
import static coop.sahkar.coordinator.gateway.access.VisitorView.NAMES_OR_DIRECT;
import static coop.sahkar.coordinator.gateway.access.VisitorView.NAMES_OR_OWN;

import com.linecorp.armeria.common.HttpMethod;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.ForwardingGrpc;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.LimitsGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.PrefixIndexGrpc;
import coop.sahkar.proto.v1.PublicCertificateGrpc;
import coop.sahkar.proto.v1.PublicRecordGrpc;
import coop.sahkar.proto.v1.PublishersGrpc;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import coop.sahkar.proto.v1.RoutesGrpc;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import io.grpc.MethodDescriptor;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Declares every operation of the gateway once. One interceptor per transport enforces the rows,
 * docs/internals/access.md is generated from them, and a gateway that mounts an operation without a
 * row does not start.
 *
 * <p>Checks that depend on a request's arguments, such as whose key it revokes, belong to the
 * services. An operation has a row per transport only where the released rules differ.
 */
public final class AccessTable {
    private static final String[] PROFILE_PATHS =
            Stream.of(DonorProfile.Field.values())
                    .map(DonorProfile.Field::path)
                    .toArray(String[]::new);

    /** Rows that the documentation lists under one heading. */
    public record Section(String title, List<Operation> operations) {}

    private static final String ONLY_INVITERS =
            "Only operators manage invitations, and members if members_invite is on; {caller}.";

    private static final Section INFERENCE =
            section(
                    "Inference",
                    row("Generate, embed, rerank", USER)
                            .post(
                                    "/v1/messages",
                                    "/v1/embeddings",
                                    "/v1/rerank",
                                    "/v1/reranking",
                                    "/v2/rerank")
                            .post("/completion", "/infill", "/embedding", "/rerank", "/reranking")
                            .post("/api/chat", "/api/generate", "/api/embed", "/api/embeddings")
                            .grpc(
                                    GenerationGrpc.getGenerateMethod(),
                                    RestrictedGenerationGrpc.getGenerateMethod(),
                                    RestrictedGenerationGrpc.getGenerateWithImagesMethod(),
                                    RestrictedGenerationGrpc.getEmbedMethod(),
                                    RestrictedGenerationGrpc.getRerankMethod()),
                    row("Generate, or continue a stream or stored response", USER)
                            .at(OWNER)
                            .post("/v1/chat/completions", "/v1/completions", "/v1/responses"),
                    row("Count tokens, tokenize", USER)
                            .post("/v1/chat/completions/input_tokens", "/v1/messages/count_tokens")
                            .post("/tokenize", "/detokenize", "/apply-template")
                            .grpc(
                                    GenerationGrpc.getCountTokensMethod(),
                                    RestrictedGenerationGrpc.getCountTokensMethod(),
                                    RestrictedGenerationGrpc.getCountTokensWithImagesMethod()),
                    row("Count a response's input tokens", USER)
                            .at(OWNER)
                            .post("/v1/responses/input_tokens"),
                    row("Report a response", USER).at(OWNER).post("/v1/reports"),
                    row("Read or delete a stored response", USER)
                            .at(OWNER)
                            .get("/v1/responses/{id}")
                            .delete("/v1/responses/{id}"),
                    row("List models", USER)
                            .get("/v1/models", "/v1/models/{id}", "/props", "/api/tags", "/api/ps")
                            .post("/api/show", "/api/pull"),
                    row("List models", ANYONE)
                            .grpc(ModelsGrpc.getListMethod())
                            .visitors(LABELS_UNLESS_NONE_AND_KEY_REQUIRED),
                    row("Read usage", USER)
                            .at(LEADER)
                            .get("/v1/usage")
                            .grpc(AccountsGrpc.getUsageMethod()));

    private static final Section STATUS =
            section(
                    "Status, pages and downloads",
                    row("Load the web UI", ANYONE)
                            .get(
                                    "/",
                                    "/pool",
                                    "/join",
                                    "/together",
                                    "/operate",
                                    "/account",
                                    "/invite",
                                    "/help")
                            .get("/page/{digest}/{name}"),
                    row("Download the software", ANYONE)
                            .get(
                                    "/v1/installer",
                                    "/install.sh",
                                    "/install.ps1",
                                    "/download/manifest")
                            .get("/download/{file}", "/download/llama/{release}/{file}")
                            .get(
                                    "/maven/coop/sahkar/{artifact}/{file}",
                                    "/maven/coop/sahkar/{artifact}/{version}/{file}"),
                    row("Describe the pool", ANYONE)
                            .get("/v1/about", "/v1/policy", "/api/version", "/tokenizer_info")
                            .grpc(AccountsGrpc.getGetPolicyMethod()),
                    row("Check health", ANYONE)
                            .get(
                                    "/health",
                                    "/health/ready",
                                    "/health/live",
                                    "/health/certificate",
                                    "/health/reachability"),
                    row("Scrape metrics", MONITORING)
                            .get("/metrics")
                            .visitors(LABELS_UNLESS_NONE_AND_PUBLIC),
                    row("Read the status", ANYONE)
                            .get("/status")
                            .visitors(LABELS_UNLESS_NONE_AND_PUBLIC),
                    row("Read the status", ANYONE).grpc(PoolGrpc.getStatusMethod()),
                    row("Read the dashboard", ANYONE)
                            .at(PREFER_LEADER)
                            .get(
                                    "/v1/pool",
                                    "/v1/pool/machines",
                                    "/v1/pool/capacity",
                                    "/v1/pool/events")
                            .grpc(ModelsGrpc.getListFitsMethod())
                            .visitors(
                                    LABELS_UNLESS_NONE,
                                    "This pool's status is visible to callers with a member's API key only."),
                    row("Check whether a model fits", MEMBER_OR_HOST)
                            .at(OWNER)
                            .get("/v1/fit")
                            .grpc(ModelsGrpc.getFitMethod())
                            .forbidden(
                                    "Only members can have a model checked; use a member's API key."));

    private static final Section ACCOUNTS =
            section(
                    "Accounts and keys",
                    row("Sign up", ANYONE).at(PREFER_LEADER).post("/v1/signup", "/v1/signup/check"),
                    row("Recover a guest's account", ANYONE)
                            .at(PREFER_LEADER)
                            .post("/v1/signup/recover"),
                    row("Describe the caller", USER).get("/v1/account").despiteSuspension(),
                    row("Renew a guest's recovery code", PERSON)
                            .at(PREFER_LEADER)
                            .post("/v1/account/recovery-code"),
                    row("Delete a guest's own account", PERSON)
                            .at(PREFER_LEADER)
                            .delete("/v1/account"),
                    row("Set a public name, apply for membership", ACCOUNT_HOLDER)
                            .at(PREFER_LEADER)
                            .post(PROFILE_PATHS)
                            .delete(PROFILE_PATHS),
                    row("List own keys and machines", PERSON)
                            .get(
                                    "/v1/account/keys",
                                    "/v1/account/machines",
                                    "/v1/account/signing-keys")
                            .despiteSuspension(),
                    row("Create or revoke an own key", PERSON)
                            .at(PREFER_LEADER)
                            .post("/v1/account/keys")
                            .delete("/v1/account/keys/{id}")
                            .reason(OPTIONAL),
                    row("Add an own machine", PERSON)
                            .at(CA_KEY_HOLDER)
                            .post("/v1/account/machines")
                            .reason(OPTIONAL),
                    row("Remove an own machine", PERSON)
                            .delete("/v1/account/machines/{id}")
                            .reason(OPTIONAL),
                    row("Claim a machine's credits", PERSON)
                            .post("/v1/account/machines/{id}/claim")
                            .reason(OPTIONAL),
                    row("List keys", PERSON_OR_HOST)
                            .get("/v1/keys")
                            .grpc(AccountsGrpc.getListKeysMethod())
                            .forbidden("Only callers who may create keys can list them; {caller}."),
                    row("Create a key", PERSON_OR_HOST)
                            .post("/v1/keys")
                            .grpc(AccountsGrpc.getCreateKeyMethod())
                            .forbidden(
                                    "Only an operator creates keys for others, or changes roles and tiers; {caller}.")
                            .reason(FOR_OTHERS_IF_MEMBERS_DECIDE),
                    row("Revoke a key", PERSON_OR_HOST)
                            .delete("/v1/keys/{id}")
                            .grpc(AccountsGrpc.getRevokeKeyMethod())
                            .forbidden("Only an operator revokes other accounts' keys; {caller}.")
                            .reason(FOR_OTHERS_IF_MEMBERS_DECIDE));

    private static final Section INVITATIONS =
            section(
                    "Invitations",
                    row("List invitations", INVITER)
                            .get("/v1/invitations")
                            .forbidden(ONLY_INVITERS),
                    row("Create an invitation", INVITER)
                            .at(PREFER_LEADER)
                            .post("/v1/invitations")
                            .forbidden(ONLY_INVITERS)
                            .reason(OPTIONAL),
                    row("Revoke an invitation", INVITER)
                            .delete("/v1/invitations/{id}")
                            .forbidden(ONLY_INVITERS)
                            .reason(OPTIONAL),
                    row("Create a join token", INVITER)
                            .at(CA_KEY_HOLDER)
                            .post("/v1/join-tokens")
                            .reason(OPTIONAL)
                            .forbidden("Ask an operator to let a machine join; {caller}."));

    private static final Section GOVERNANCE =
            section(
                    "Governance",
                    row("List members", KEY_HOLDER)
                            .get("/v1/members")
                            .despiteSuspension()
                            .forbidden("The list of members needs a member's API key.")
                            .visitors(NAMES_ONLY),
                    row("Register a signing key", MEMBER)
                            .at(PREFER_LEADER)
                            .post("/v1/account/signing-keys")
                            .despiteSuspension()
                            .forbidden(
                                    "Only a member's API key registers a signing key; {caller}."),
                    row("Name an own device", MEMBER)
                            .at(PREFER_LEADER)
                            .post("/v1/account/signing-keys/{id}")
                            .despiteSuspension()
                            .forbidden("Only a member's API key names a device; {caller}."),
                    row("Submit a signed statement", ANYONE)
                            .at(PREFER_LEADER)
                            .post("/v1/statements"),
                    row("Find the accounts of a signing key", ANYONE)
                            .at(PREFER_LEADER)
                            .post("/v1/signing-keys/lookup"),
                    row("List proposals", USER).get("/v1/proposals").despiteSuspension(),
                    row("List proposals", ANYONE)
                            .grpc(AccountsGrpc.getListProposalsMethod())
                            .visitors(NAMES_ONLY),
                    row("Propose", VOTER)
                            .at(PREFER_LEADER)
                            .post("/v1/proposals")
                            .despiteSuspension()
                            .grpc(AccountsGrpc.getProposeMethod())
                            .reason(REQUIRED),
                    row("Vote without a signing key", VOTER)
                            .at(PREFER_LEADER)
                            .post("/v1/proposals/{id}/vote")
                            .despiteSuspension()
                            .grpc(AccountsGrpc.getVoteMethod()),
                    row("Read the policy's settings", USER)
                            .get("/v1/policy/settings")
                            .despiteSuspension(),
                    row("Read the ledger", USER)
                            .get("/v1/ledger")
                            .despiteSuspension()
                            .visitors(
                                    LABELS_UNLESS_NONE_OR_OWN,
                                    "The ledger is open to callers with a member's API key only."),
                    row("Read the record", USER)
                            .get("/v1/record")
                            .despiteSuspension()
                            .visitors(
                                    NAMES_ONLY,
                                    "The record is open to callers with a member's API key only."),
                    row("Read the ledger", ANYONE)
                            .grpc(LedgerGrpc.getReadMethod())
                            .visitors(NAMES_OR_OWN),
                    row("Read the record", ANYONE)
                            .grpc(PublicRecordGrpc.getGetEntriesMethod())
                            .visitors(NAMES_ONLY),
                    row("Read the record's checkpoint", ANYONE)
                            .grpc(PublicRecordGrpc.getGetCheckpointMethod()));

    private static final Section OPERATORS =
            section(
                    "Operators",
                    forOperators("Change the policy", "changes the policy")
                            .post("/v1/policy/settings")
                            .grpc(AccountsGrpc.getSetPolicyMethod())
                            .reason(FOR_ADOPTED_SETTINGS),
                    forOperators("Withdraw a model", "withdraws a model")
                            .post("/v1/models/{id}/withdrawal")
                            .delete("/v1/models/{id}/withdrawal")
                            .grpc(AccountsGrpc.getGiveNoticeMethod())
                            .reason(OPTIONAL),
                    forOperators("Pin a model", "pins a model")
                            .post("/v1/models/{id}/pin")
                            .delete("/v1/models/{id}/pin")
                            .grpc(AccountsGrpc.getSetPinnedMethod())
                            .reason(OPTIONAL),
                    forOperators("Set a model's defaults", "sets a model's defaults")
                            .post("/v1/models/{id}/defaults")
                            .delete("/v1/models/{id}/defaults")
                            .grpc(AccountsGrpc.getChangeDefaultsMethod())
                            .reason(OPTIONAL),
                    forOperators("Set a draft model", "sets a draft model")
                            .grpc(AccountsGrpc.getSetDraftModelMethod())
                            .reason(OPTIONAL),
                    forOperators("Set a context length", "sets a model's context length")
                            .grpc(AccountsGrpc.getSetContextLengthMethod())
                            .reason(OPTIONAL),
                    forOperators("Publish from the coordinator", "publishes models")
                            .at(OWNER)
                            .get("/v1/publications")
                            .post("/v1/publications")
                            .delete("/v1/publications/{id}"),
                    forOperators("Exclude or readmit a worker", "excludes or readmits workers")
                            .post("/v1/workers/{id}/exclusion")
                            .delete("/v1/workers/{id}/exclusion")
                            .grpc(AccountsGrpc.getExcludeWorkerMethod())
                            .reason(FOR_EXCLUSION),
                    forOperators("Forget a worker", "excludes or readmits workers")
                            .delete("/v1/workers/{id}")
                            .grpc(AccountsGrpc.getForgetWorkerMethod())
                            .reason(OPTIONAL),
                    forOperators("Run diagnostics", "runs diagnostics")
                            .at(OWNER)
                            .get("/v1/findings"),
                    forOperators("Download a backup", "takes a backup").get("/v1/backup"));

    private static final Section PEOPLE =
            section(
                    "People",
                    forOperators("List accounts", "lists the accounts")
                            .at(PREFER_LEADER)
                            .get("/v1/people"),
                    forOperators("Change accounts' tier", "changes tiers")
                            .at(PREFER_LEADER)
                            .post("/v1/people/tier")
                            .reason(FOR_OTHERS_IF_MEMBERS_DECIDE),
                    forOperators("Suspend accounts", "suspends accounts")
                            .at(PREFER_LEADER)
                            .post("/v1/people/suspend")
                            .reason(REQUIRED),
                    forOperators("Admit guests while operators decide", "admits guests")
                            .at(PREFER_LEADER)
                            .post("/v1/people/admit")
                            .reason(OPTIONAL),
                    forOperators("Reinstate or delete accounts", "reinstates or deletes accounts")
                            .at(PREFER_LEADER)
                            .post("/v1/people/reinstate", "/v1/people/delete")
                            .reason(FOR_OTHERS_IF_MEMBERS_DECIDE),
                    forOperators(
                                    "Block addresses, start a lockdown",
                                    "blocks addresses or starts a lockdown")
                            .at(PREFER_LEADER)
                            .post("/v1/blocks", "/v1/lockdown")
                            .reason(REQUIRED),
                    forOperators("Lift a block, end a lockdown", "lifts a block or ends a lockdown")
                            .at(PREFER_LEADER)
                            .delete("/v1/blocks/{id}", "/v1/lockdown")
                            .reason(OPTIONAL),
                    forOperators("Set or remove the notice", "sets the notice")
                            .at(PREFER_LEADER)
                            .post("/v1/notice")
                            .delete("/v1/notice")
                            .reason(OPTIONAL),
                    forOperators(
                                    "Read blocks, the lockdown and reports",
                                    "reads blocks, the lockdown and reports")
                            .get("/v1/blocks", "/v1/lockdown", "/v1/reports"));

    private static final Section NODES =
            section(
                    "Nodes",
                    row("Join with a token, renew a certificate", ANYONE)
                            .at(CA_KEY_HOLDER)
                            .grpc(IdentityGrpc.getJoinMethod(), IdentityGrpc.getRenewMethod()),
                    row("List the coordinators", ANYONE)
                            .grpc(ClusterGrpc.getGroupMethod())
                            .visitors(NAMES_OR_DIRECT),
                    row("Attach, retire, repair a route", WORKER_NODE)
                            .grpc(
                                    WorkerControlGrpc.getAttachMethod(),
                                    WorkerControlGrpc.getRetireMethod(),
                                    RoutesGrpc.getRepairMethod()),
                    row("Reach workers behind NAT", WORKER_NODE)
                            .grpc(
                                    RelayGrpc.getAttachMethod(),
                                    DirectLinksGrpc.getRendezvousMethod()),
                    row("Carry relayed data, read a manifest", ANY_NODE)
                            .grpc(
                                    RelayGrpc.getCarryMethod(),
                                    ModelsGrpc.getGetManifestMethod(),
                                    ModelsGrpc.getGetKeyValuesMethod()),
                    row("Check whether a model fits", ANY_NODE)
                            .grpc(ModelsGrpc.getFitForNodeMethod()),
                    row("Publish a model", PUBLISHER_NODE)
                            .grpc(
                                    ModelsGrpc.getPublishMethod(),
                                    ModelsGrpc.getAnnounceMethod(),
                                    PublishersGrpc.getOfferMethod()),
                    row("Manage the cluster, take a backup", COORDINATOR_NODE)
                            .grpc(
                                    ClusterGrpc.getJoinMethod(),
                                    ClusterGrpc.getRestartCommandMethod(),
                                    ClusterGrpc.getRemoveMethod(),
                                    ClusterGrpc.getTransferMethod(),
                                    ClusterGrpc.getBackupMethod()),
                    row("Share the CA key among voting members", COORDINATOR_NODE)
                            .grpc(CaKeyGrpc.getGetMethod(), CaKeyGrpc.getShareMethod()),
                    row("Issue join tokens", COORDINATOR_NODE)
                            .at(CA_KEY_HOLDER)
                            .grpc(IdentityGrpc.getIssueTokenMethod()),
                    row("List nodes", COORDINATOR_NODE).grpc(IdentityGrpc.getListMethod()),
                    row("Revoke a node", COORDINATOR_NODE)
                            .grpc(IdentityGrpc.getRevokeMethod())
                            .reason(FOR_OTHERS_IF_MEMBERS_DECIDE),
                    row("Fetch a segment of the record", COORDINATOR_NODE)
                            .grpc(ClusterGrpc.getGetSegmentMethod()),
                    row("Forward a request", COORDINATOR_NODE)
                            .grpc(
                                    ForwardingGrpc.getDescribeMethod(),
                                    ForwardingGrpc.getForwardMethod()),
                    row("Share rate limits", COORDINATOR_NODE)
                            .grpc(LimitsGrpc.getTakeMethod(), LimitsGrpc.getSettleMethod()),
                    row("Share the prefix cache index", COORDINATOR_NODE)
                            .grpc(PrefixIndexGrpc.getShareMethod()),
                    row("Share the public certificate", COORDINATOR_NODE)
                            .grpc(
                                    PublicCertificateGrpc.getGetMethod(),
                                    PublicCertificateGrpc.getChallengeMethod()));

    public static final List<Section> SECTIONS =
            List.of(INFERENCE, STATUS, ACCOUNTS, INVITATIONS, GOVERNANCE, OPERATORS, PEOPLE, NODES);

    private static final Map<String, Map<HttpMethod, Operation>> BY_PATH = new HashMap<>();
    private static final Map<String, Operation> BY_GRPC_METHOD = new HashMap<>();

    static {
        operations().forEach(AccessTable::index);
    }

    private AccessTable() {}

    public static List<Operation> operations() {
        return SECTIONS.stream().flatMap(section -> section.operations().stream()).toList();
    }

    /**
     * Returns the operations of a path by HTTP method; empty if it has no row.
     *
     * @param pattern the pattern of a mounted route or of its alias, with parameters as {@code :id}
     */
    public static Map<HttpMethod, Operation> forPath(String pattern) {
        return Map.copyOf(BY_PATH.getOrDefault(ApiPaths.canonical(pattern), Map.of()));
    }

    public static Optional<Operation> forGrpcMethod(String fullMethodName) {
        return Optional.ofNullable(BY_GRPC_METHOD.get(fullMethodName));
    }

    /** Returns the row of a mounted route, which may be that of a gRPC method. */
    public static Optional<Operation> find(String pattern, HttpMethod method) {
        return Optional.ofNullable(
                        forPath(pattern).get(method == HttpMethod.HEAD ? HttpMethod.GET : method))
                .or(() ->
                        pattern.startsWith("/")
                                ? forGrpcMethod(pattern.substring(1))
                                : Optional.empty());
    }

    private static void index(Operation operation) {
        for (Operation.Route route : operation.routes()) {
            String pattern = ApiPaths.canonical(route.path().replaceAll("\\{(\\w+)}", ":$1"));
            putOnce(
                    BY_PATH.computeIfAbsent(pattern, _ -> new HashMap<>()),
                    route.method(),
                    operation);
        }
        for (MethodDescriptor<?, ?> method : operation.grpcMethods()) {
            putOnce(BY_GRPC_METHOD, method.getFullMethodName(), operation);
        }
    }

    private static <K> void putOnce(Map<K, Operation> index, K key, Operation operation) {
        Operation other = index.put(key, operation);
        if (other != null) {
            throw new IllegalStateException(
                    "the rows '%s' and '%s' overlap".formatted(other.title(), operation.title()));
        }
    }

    private static Section section(String title, Operation.Builder... rows) {
        return new Section(title, Stream.of(rows).map(Operation.Builder::build).toList());
    }

    private static Operation.Builder row(String title, Permission permission) {
        return new Operation.Builder(title, permission);
    }

    private static Operation.Builder forOperators(String title, String action) {
        return row(title, OPERATOR).forbidden("Only an operator " + action + "; {caller}.");
    }
}
