package coop.sahkar.coordinator.gateway;

import static coop.sahkar.coordinator.gateway.AccessTestPool.GUEST;
import static coop.sahkar.coordinator.gateway.AccessTestPool.GUEST_WORKER;
import static coop.sahkar.coordinator.gateway.AccessTestPool.MEMBER;
import static coop.sahkar.coordinator.gateway.AccessTestPool.MODEL;
import static coop.sahkar.coordinator.gateway.AccessTestPool.WORKERS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.TextFormat;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.grpc.GrpcService;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.coordinator.FakeWorker;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.gateway.AccessTestPool.HeadBehaviour;
import coop.sahkar.coordinator.gateway.AccessTestPool.Sender;
import coop.sahkar.coordinator.gateway.OperationClient.Reply;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.access.Operation;
import coop.sahkar.coordinator.gateway.access.Permission;
import coop.sahkar.coordinator.gateway.access.ReasonRule;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.TrustedProxies;
import coop.sahkar.coordinator.gateway.http.MethodRouter;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.AccountsGrpc;
import coop.sahkar.proto.v1.CoordinatorMessage;
import coop.sahkar.proto.v1.DirectLinksGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.LedgerGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolGrpc;
import coop.sahkar.proto.v1.ReachGrpc;
import coop.sahkar.proto.v1.RendezvousRequest;
import coop.sahkar.proto.v1.RepairRequest;
import coop.sahkar.proto.v1.RoutesGrpc;
import coop.sahkar.proto.v1.SignedTicket;
import coop.sahkar.testing.SystemStage;
import io.grpc.MethodDescriptor;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/**
 * Calls every operation of the {@link AccessTable} as each kind of caller, and compares the result
 * with its row. A new row needs no change here, unless it requires a reason.
 */
@Order(1)
@SystemStage
class AccessTableTest {
    static final List<Endpoint> ENDPOINTS =
            AccessTable.operations().stream().flatMap(Endpoint::of).toList();

    private static final List<Endpoint> OPEN_ENDPOINTS =
            ENDPOINTS.stream().filter(e -> e.row().permission().admitsVisitors()).toList();

    private static final Set<Sender> VALID_KEYS = EnumSet.range(Sender.SERVICE, Sender.HOST_KEY);
    private static final Set<Sender> VALID_NODES =
            EnumSet.range(Sender.GUEST_NODE, Sender.COORDINATOR_NODE);
    private static final Set<Sender> GUESTS = EnumSet.of(Sender.GUEST, Sender.GUEST_NODE);
    private static final Set<String> GUESTS_OWN = Set.of(GUEST, GUEST_WORKER);

    /** Errors of services that check the arguments after the interceptor has let a call pass. */
    private static final Pattern SERVICE_REFUSAL =
            Pattern.compile(
                    "Only coordinators of this pool (share|forward)|a worker can remove only itself|cannot add machines|Only a guest's own|The relay serves");

    @TempDir private Path directory;

    private final Set<String> failures = new TreeSet<>();

    /** One HTTP route or gRPC method of a row. */
    record Endpoint(
            Operation row,
            Operation.@Nullable Route route,
            @Nullable MethodDescriptor<?, ?> method) {
        static Stream<Endpoint> of(Operation row) {
            return Stream.concat(
                    row.routes().stream().map(route -> new Endpoint(row, route, null)),
                    row.grpcMethods().stream().map(method -> new Endpoint(row, null, method)));
        }

        String name() {
            return method == null
                    ? String.valueOf(route)
                    : method.getFullMethodName().replace("sahkar.v1.", "");
        }
    }

    /** The options and settings that the rows' rules depend on. */
    private record Setup(
            PageVisibility visibility, boolean publicName, boolean anonymous, Link link) {
        GatewayOptions options() {
            return GatewayOptions.defaults()
                    .withVisitorVisibility(visibility)
                    .withTrustedProxies(TrustedProxies.parse(List.of("127.0.0.1")))
                    .withPublicAddress(publicName ? new PublicAddress("localhost", 443) : null);
        }
    }

    private enum Link {
        TLS,
        PLAINTEXT,
        PLAINTEXT_THROUGH_PROXY
    }

    @AfterEach
    void reportFailures() {
        assertThat(failures).isEmpty();
    }

    @Test
    void everyOperationFollowsItsRowWithTls() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            for (PageVisibility visibility : PageVisibility.values()) {
                Setup setup = new Setup(visibility, false, true, Link.TLS);
                Gateway gateway = pool.gateway(setup.options());
                for (Sender sender : EnumSet.complementOf(EnumSet.of(Sender.REVOKED_NODE))) {
                    callAll(pool, setup, sender, pool.client(sender, gateway), ENDPOINTS);
                }
                if (visibility == PageVisibility.NOTHING) {
                    callAllAsRevokedNode(pool, setup, gateway);
                }
            }
            callAllAsVisitor(pool, new Setup(PageVisibility.NOTHING, true, true, Link.TLS));
            callAllAsVisitor(pool, new Setup(PageVisibility.POOL, true, true, Link.TLS));
            pool.set("anonymous", "off");
            callAllAsVisitor(pool, new Setup(PageVisibility.NOTHING, false, false, Link.TLS));
            callAllAsVisitor(pool, new Setup(PageVisibility.NAMES, true, false, Link.TLS));
        }
    }

    /** A revoked certificate fails the handshake, so this connects before the revocation. */
    private void callAllAsRevokedNode(AccessTestPool pool, Setup setup, Gateway gateway) {
        OperationClient client = pool.client(Sender.REVOKED_NODE, gateway);
        client.call(ModelsGrpc.getListMethod(), "");
        pool.client(Sender.COORDINATOR_NODE)
                .call(IdentityGrpc.getRevokeMethod(), "role: NODE_ROLE_WORKER id: 'barn-gecko'");
        pool.advanceUntil(() -> isRefusal(client.call(ModelsGrpc.getGetManifestMethod(), "")));
        List<Endpoint> grpc =
                ENDPOINTS.stream().filter(endpoint -> endpoint.method() != null).toList();
        callAll(pool, setup, Sender.REVOKED_NODE, client, grpc);
    }

    @Test
    void everyOperationFollowsItsRowWithoutTls() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, false)) {
            for (PageVisibility visibility : PageVisibility.values()) {
                for (Link link : List.of(Link.PLAINTEXT, Link.PLAINTEXT_THROUGH_PROXY)) {
                    callAllAsVisitor(pool, new Setup(visibility, false, true, link));
                }
            }
        }
    }

    @Test
    void failuresNameNoMachineToVisitorsOrGuests() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            List<Runnable> faults =
                    List.of(
                            () -> pool.heads = HeadBehaviour.REPORTS_A_LOST_WORKER,
                            () -> pool.heads = HeadBehaviour.DROPS_THE_CONNECTION,
                            () -> {
                                pool.workers.getLast().kill();
                                pool.advanceUntil(() -> !pool.modelIsReady());
                            },
                            () ->
                                    pool.client(Sender.OPERATOR)
                                            .ok(
                                                    "POST",
                                                    "/v1/workers/%s/exclusion"
                                                            .formatted(WORKERS.getFirst()),
                                                    Map.of(
                                                            "reason",
                                                            "narwhal's machine is faulty")));
            Map<Setup, Gateway> gateways =
                    Stream.of(PageVisibility.NOTHING, PageVisibility.POOL)
                            .map(visibility -> new Setup(visibility, false, true, Link.TLS))
                            .collect(Collectors.toMap(s -> s, s -> pool.gateway(s.options())));

            for (Runnable fault : faults) {
                fault.run();
                gateways.forEach((setup, gateway) ->
                        callAll(
                                pool,
                                setup,
                                Sender.VISITOR,
                                pool.client(Sender.VISITOR, gateway),
                                OPEN_ENDPOINTS));
                callAll(
                        pool,
                        new Setup(PageVisibility.POOL, false, true, Link.TLS),
                        Sender.GUEST,
                        pool.client(Sender.GUEST),
                        OPEN_ENDPOINTS);
                Reply toMember =
                        pool.client(Sender.MEMBER)
                                .send("POST", "/v1/completions", body("/v1/completions", false));
                assertThat(toMember.status()).isEqualTo("503");
                assertThat(leaks(pool, Sender.MEMBER, toMember)).as(toMember.body()).isNotEmpty();
            }
        }
    }

    @Test
    void aGuestSeesTheirOwnMachineAndCreditsAndNoOthers() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            pool.startGuestWorker();
            for (Sender sender : List.of(Sender.MEMBER, Sender.GUEST)) {
                pool.client(sender).ok("POST", "/v1/completions", body("/v1/completions", false));
            }
            pool.advanceUntil(() ->
                    pool.client(Sender.OPERATOR)
                            .send("GET", "/v1/ledger", Map.of())
                            .body()
                            .contains(GUEST));
            for (PageVisibility visibility : List.of(PageVisibility.NOTHING, PageVisibility.POOL)) {
                Setup setup = new Setup(visibility, false, true, Link.TLS);
                Gateway gateway = pool.gateway(setup.options());
                for (Sender sender : GUESTS) {
                    OperationClient guest = pool.client(sender, gateway);
                    assertThat(guest.call(PoolGrpc.getStatusMethod(), "").body())
                            .contains(GUEST_WORKER, GUEST + "-pc");
                    assertThat(
                                    guest.call(
                                                    LedgerGrpc.getReadMethod(),
                                                    "postings: true account: '%s'".formatted(GUEST))
                                            .body())
                            .contains("name: \"%s\"".formatted(GUEST), "postings");
                    assertThat(
                                    guest.call(
                                                    LedgerGrpc.getReadMethod(),
                                                    "account: '%s'".formatted(MEMBER))
                                            .status())
                            .isEqualTo("PERMISSION_DENIED");
                }
                checkOwnDataOverHttp(pool.client(Sender.GUEST, gateway), visibility);

                for (Sender sender : List.of(Sender.VISITOR, Sender.GUEST, Sender.GUEST_NODE)) {
                    callAll(pool, setup, sender, pool.client(sender, gateway), OPEN_ENDPOINTS);
                }
            }
        }
    }

    private static void checkOwnDataOverHttp(OperationClient guest, PageVisibility visibility) {
        JsonNode statement = guest.ok("GET", "/v1/ledger?account=" + GUEST, Map.of());
        assertThat(statement.at("/data/0/account").stringValue()).isEqualTo(GUEST);
        assertThat(statement.get("postings")).isNotEmpty();
        assertThat(guest.ok("GET", "/v1/usage", Map.of()).at("/data/0/account").stringValue())
                .isEqualTo(GUEST);
        assertThat(guest.send("GET", "/status", Map.of()).body())
                .contains(GUEST_WORKER, GUEST + "-pc");
        for (String path :
                List.of(
                        "/v1/ledger?account=" + MEMBER,
                        "/v1/ledger?account=nobody",
                        "/v1/members",
                        "/v1/record")) {
            Reply refused = guest.send("GET", path, Map.of());
            assertThat(refused.status()).as(path).isEqualTo("403");
            assertThat(refused.body()).as(path).contains("member").doesNotContain("API key");
        }
        if (visibility == PageVisibility.POOL) {
            assertThat(
                            guest.ok("GET", "/v1/pool/machines?search=" + GUEST, Map.of())
                                    .at("/data/0/name")
                                    .stringValue())
                    .startsWith(GUEST + "-pc");
            assertThat(guest.ok("GET", "/v1/pool/machines?search=Wombat", Map.of()).get("data"))
                    .isEmpty();
            assertThat(guest.send("GET", "/v1/ledger", Map.of()).body()).contains(GUEST);
        }
        for (String path : List.of("/v1/completions", "/v1/account/keys")) {
            Map<String, Object> body = new HashMap<>(body(path, false));
            Function<String, String> servedBy =
                    name -> {
                        body.put("served_by", List.of(name));
                        return guest.send("POST", path, body)
                                .body()
                                .replace(name, "")
                                .replaceAll("req_\\w+", "");
                    };
            assertThat(servedBy.apply("nobody"))
                    .as("whether an account exists")
                    .contains("error")
                    .isEqualTo(servedBy.apply("pangolin"));
        }
    }

    /** A model that is lost before the leader has recorded its first load has no outage. */
    private static void causeOutage(AccessTestPool pool) {
        pool.advanceUntil(() ->
                pool.state().models().values().stream()
                        .noneMatch(model -> model.phase().isIncomplete()));
        pool.workers.forEach(FakeWorker::kill);
    }

    @Test
    void aGuestsWorkerLearnsOnlyWhatARouteOrADownloadNeeds() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            FakeWorker worker = pool.startGuestWorker();
            OperationClient node = pool.client(Sender.GUEST_NODE);

            pool.client(Sender.MEMBER)
                    .ok("POST", "/v1/completions", body("/v1/completions", false));

            RendezvousRequest rendezvous =
                    RendezvousRequest.newBuilder()
                            .setWorkerId(GUEST_WORKER)
                            .setToken(worker.received.getFirst().getWelcome().getRelayToken())
                            .setPeerId(WORKERS.getFirst())
                            .setInvited(true)
                            .build();
            if (!node.call(
                            DirectLinksGrpc.getRendezvousMethod(),
                            TextFormat.printer().printToString(rendezvous))
                    .body()
                    .contains("Only workers that may be neighbours")) {
                failures.add("a rendezvous shows the address of a worker that is no neighbour");
            }
            List<Reply> replies = new ArrayList<>(List.of(repair(node, pool.ticket)));

            pool.client(Sender.OPERATOR).ok("POST", "/v1/notice", Map.of("text", "Down on Monday"));
            causeOutage(pool);
            pool.advanceUntil(() ->
                    worker.received.stream()
                            .anyMatch(message -> !message.getNotice().getOutage().isEmpty()));
            replies.add(repair(node, withGuestHead(pool)));
            assertThat(replies.getLast().body()).contains("No other worker serves");
            assertThat(worker.received.toString()).contains("announcement: \"Down on Monday\"");
            replies.add(new Reply("OK", "", worker.received.toString()));
            replies.forEach(reply -> failures.addAll(leaks(pool, Sender.GUEST_NODE, reply)));
            List<CoordinatorMessage> toMember = pool.workers.getFirst().received;
            assertThat(toMember.toString()).contains("password");
            if (toMember.stream()
                    .anyMatch(message -> message.getMeasure().toString().contains(GUEST_WORKER))) {
                failures.add("a member's worker dials a guest's that is no neighbour");
            }

            // Without audits there is no probation, so the guest's worker replaces the lost ones,
            // and
            // then learns the address of its neighbour.
            pool.set("pool.audit_interval_millis", "0");
            pool.advanceUntil(() -> worker.assignment().toString().contains("tiny.gguf"));
            var _ =
                    new FakeWorker(
                            pool.client(Sender.WORKER_NODE).channel(),
                            FakeWorker.hello("shed-tapir"),
                            false);
            pool.advanceUntil(() -> worker.peersToMeasure().contains("shed-tapir"));
            if (worker.received.toString().contains("password")) {
                failures.add("a source's password is sent");
            }
        }
    }

    private static Reply repair(OperationClient worker, SignedTicket ticket) {
        RepairRequest request = RepairRequest.newBuilder().setCurrent(ticket).build();
        return worker.call(
                RoutesGrpc.getRepairMethod(), TextFormat.printer().printToString(request));
    }

    private static SignedTicket withGuestHead(AccessTestPool pool) {
        GatewayPool coordinator = pool.nodes.getFirst().coordinator();
        Ticket ticket = Objects.requireNonNull(coordinator.verifyTicket(pool.ticket));
        List<RouteStage> route = new ArrayList<>(ticket.stages());
        route.set(0, new RouteStage(GUEST_WORKER, "127.0.0.1:4000", ticket.head().span()));
        return Tickets.toWire(
                Objects.requireNonNull(
                        coordinator.signTicket(ticket.withRoute(ticket.epoch(), route))));
    }

    private void callAllAsVisitor(AccessTestPool pool, Setup setup) {
        OperationClient client = pool.client(Sender.VISITOR, pool.gateway(setup.options()));
        if (setup.link() == Link.PLAINTEXT_THROUGH_PROXY) {
            client.header("x-forwarded-for", "192.0.2.7");
        }
        List<Endpoint> mounted =
                ENDPOINTS.stream()
                        .filter(e ->
                                setup.link() == Link.TLS
                                        || !e.name().startsWith("PublicCertificate/"))
                        .toList();
        callAll(pool, setup, Sender.VISITOR, client, mounted);
    }

    private void callAll(
            AccessTestPool pool,
            Setup setup,
            Sender sender,
            OperationClient client,
            List<Endpoint> endpoints) {
        client.header("x-sahkar-resumable", "true");
        // Generating is slow, so guests do it only in the tests that search for leaks.
        boolean generates =
                sender == Sender.VISITOR
                        || (GUESTS.contains(sender) && endpoints.equals(OPEN_ENDPOINTS));
        boolean healthy = generates && pool.heads == HeadBehaviour.SERVES && pool.modelIsReady();
        for (Endpoint endpoint : endpoints) {
            boolean allowed =
                    isPermitted(endpoint, sender, setup) && isVisible(endpoint, sender, setup);
            for (Reply reply : call(pool, client, endpoint, sender, generates)) {
                String call =
                        "%s as %s in %s: %s %.300s"
                                .formatted(
                                        endpoint.name(),
                                        sender,
                                        setup,
                                        reply.status(),
                                        reply.body());
                if (isRefusal(reply) == allowed) {
                    failures.add((allowed ? "refused: " : "not refused: ") + call);
                }
                if (allowed && isUnmounted(endpoint, reply)) {
                    failures.add("not mounted: " + call);
                }
                if (allowed
                        && healthy
                        && endpoint.name().matches(".*(completions|/Generate)")
                        && !reply.body().contains("hello")) {
                    failures.add("no completion: " + call);
                }
                if (!seesNames(endpoint, sender, setup)) {
                    leaks(pool, sender, reply)
                            .forEach(leak ->
                                    failures.add(
                                            "leak in %s: %s".formatted(endpoint.name(), leak)));
                }
            }
        }
    }

    private static boolean isPermitted(Endpoint endpoint, Sender sender, Setup setup) {
        Permission permission = endpoint.row().permission();
        if (permission.nodes() != null && setup.link() != Link.TLS) {
            return setup.link() == Link.PLAINTEXT;
        }
        Set<Sender> permitted =
                switch (permission) {
                    case ANYONE -> EnumSet.allOf(Sender.class);
                    case MONITORING ->
                            setup.publicName() ? users(setup) : EnumSet.allOf(Sender.class);
                    case USER -> users(setup);
                    case KEY_HOLDER -> VALID_KEYS;
                    case PERSON -> EnumSet.range(Sender.GUEST, Sender.OPERATOR);
                    case ACCOUNT_HOLDER -> Set.of(Sender.GUEST, Sender.MEMBER, Sender.OPERATOR);
                    case PERSON_OR_HOST -> EnumSet.range(Sender.GUEST, Sender.HOST_KEY);
                    case MEMBER -> EnumSet.range(Sender.MEMBER, Sender.OPERATOR);
                    case MEMBER_OR_HOST -> EnumSet.range(Sender.MEMBER, Sender.HOST_KEY);
                    case VOTER -> Set.of(Sender.MEMBER, Sender.OPERATOR);
                    case INVITER, OPERATOR -> Set.of(Sender.OPERATOR, Sender.HOST_KEY);
                    case ANY_NODE -> VALID_NODES;
                    case WORKER_NODE -> Set.of(Sender.GUEST_NODE, Sender.WORKER_NODE);
                    case PUBLISHER_NODE -> Set.of(Sender.PUBLISHER_NODE, Sender.COORDINATOR_NODE);
                    case COORDINATOR_NODE -> Set.of(Sender.COORDINATOR_NODE);
                };
        return permitted.contains(sender);
    }

    private static Set<Sender> users(Setup setup) {
        return setup.anonymous()
                ? EnumSet.complementOf(EnumSet.of(Sender.REVOKED_KEY))
                : VALID_KEYS;
    }

    private static boolean isVisible(Endpoint endpoint, Sender sender, Setup setup) {
        boolean seesPool = setup.visibility() != PageVisibility.NOTHING;
        return seesNames(endpoint, sender, setup)
                || switch (endpoint.row().visitors()) {
                    case LABELS -> true;
                    case LABELS_UNLESS_NONE, LABELS_UNLESS_NONE_OR_OWN -> seesPool;
                    case LABELS_UNLESS_NONE_AND_PUBLIC -> seesPool || !setup.publicName();
                    case LABELS_UNLESS_NONE_AND_KEY_REQUIRED ->
                            seesPool || users(setup).contains(sender);
                    case NAMES_ONLY, NAMES_OR_OWN -> false;
                    case NAMES_OR_DIRECT -> setup.link() == Link.PLAINTEXT;
                };
    }

    private static boolean seesNames(Endpoint endpoint, Sender sender, Setup setup) {
        boolean countsAsNode =
                VALID_NODES.contains(sender)
                        || (setup.link() == Link.PLAINTEXT
                                && (setup.visibility() == PageVisibility.POOL
                                        || endpoint.row().permission().nodes() != null));
        return setup.visibility() == PageVisibility.NAMES
                || (!GUESTS.contains(sender)
                        && (VALID_KEYS.contains(sender)
                                || (endpoint.method() != null && countsAsNode)));
    }

    private static boolean isRefusal(Reply reply) {
        return (Set.of("401", "403", "UNAUTHENTICATED", "PERMISSION_DENIED")
                                .contains(reply.status())
                        || reply.body().contains("_UNAUTHORIZED"))
                && !SERVICE_REFUSAL.matcher(reply.body()).find();
    }

    private static boolean isUnmounted(Endpoint endpoint, Reply reply) {
        return reply.body().contains("The gateway failed")
                || (reply.body().contains("There is nothing at this path")
                        && !endpoint.name().contains("/page/"))
                || reply.status().equals("405")
                || reply.status().equals("UNIMPLEMENTED");
    }

    /**
     * Returns other people's names in a reply, each with its context. Also looks inside tickets.
     */
    private static List<String> leaks(AccessTestPool pool, Sender sender, Reply reply) {
        String text = reply.decodedText();
        return pool.hidden.stream()
                .filter(name -> !(GUESTS.contains(sender) && GUESTS_OWN.contains(name)))
                .filter(text::contains)
                .map(name ->
                        text.substring(Math.max(0, text.indexOf(name) - 60), text.indexOf(name))
                                + name)
                .toList();
    }

    /** Calls an endpoint so that the pool's accounts stay as they are. */
    static List<Reply> call(
            AccessTestPool pool,
            OperationClient client,
            Endpoint endpoint,
            Sender sender,
            boolean generates) {
        Supplier<List<Reply>> call =
                () -> call(client, endpoint, pool.spareKeyId(sender), generates);
        return sender == Sender.GUEST && endpoint.name().equals("DELETE /v1/account")
                ? pool.asNewGuest(client, call)
                : call.get();
    }

    /**
     * Sends requests that change nothing of importance. Inference requests are valid only with
     * {@code generates}, since signing their tickets would take most of the test's time.
     */
    private static List<Reply> call(
            OperationClient client, Endpoint endpoint, String keyId, boolean generates) {
        MethodDescriptor<?, ?> method = endpoint.method();
        if (method != null) {
            String request =
                    switch (endpoint.name()) {
                        case "Accounts/RevokeKey" -> "key_id: '%s'".formatted(keyId);
                        case "Accounts/SetPinned" -> "model: 'tiny' pinned: true";
                        case "Accounts/SetContextLength",
                                "Accounts/ChangeDefaults",
                                "Accounts/SetDraftModel" ->
                                "model: 'tiny'";
                        case "RestrictedGeneration/Embed" ->
                                generates ? "model: 'tiny' texts: 'hi'" : "";
                        case "RestrictedGeneration/Rerank" ->
                                generates ? "model: 'tiny' query: 'hi' texts: 'a'" : "";
                        case "Ledger/Read" -> "postings: true";
                        case "PublicRecord/GetEntries" -> "newest: 100";
                        case String name when generates && name.contains("Generation/") ->
                                "model: 'tiny' prompt: 'hi' max_tokens: 4";
                        default -> "";
                    };
            return List.of(client.call(method, request));
        }
        Operation.Route route = Objects.requireNonNull(endpoint.route());
        String path =
                route.path()
                        .replace("/v1/keys/{id}", "/v1/keys/" + keyId)
                        .replaceFirst("/models/\\{id}$", "/models/" + MODEL)
                        .replace("/v1/fit", "/v1/fit?model=" + MODEL)
                        .replaceAll("\\{\\w+}", "unknown");
        boolean streams =
                generates
                        && path.matches(
                                ".*/(completions?|responses|messages|chat|generate|infill)");
        return (streams ? Stream.of(false, true) : Stream.of(false))
                .map(stream ->
                        client.send(
                                route.method().name(),
                                path,
                                generates ? body(path, stream) : Map.of()))
                .toList();
    }

    private static Map<String, Object> body(String path, boolean stream) {
        List<Map<String, String>> messages = List.of(Map.of("role", "user", "content", "hi"));
        Map<String, Object> input =
                switch (path) {
                    case String p when p.matches(".*/(chat|messages|apply-template).*") ->
                            Map.of("messages", messages, "max_tokens", 4);
                    case String p when p.matches("/v1/(responses.*|embeddings)|/api/embed") ->
                            Map.of("input", "hi");
                    case String p when p.contains("rerank") ->
                            Map.of("query", "hi", "documents", List.of("a"));
                    case String p when p.matches(".*/completions?|/api/.*") ->
                            Map.of("prompt", "hi");
                    case "/tokenize", "/embedding" -> Map.of("content", "hi");
                    case "/detokenize" -> Map.of("tokens", List.of(1));
                    case "/infill" -> Map.of("input_prefix", "a", "input_suffix", "b");
                    default -> Map.of();
                };
        Map<String, Object> body = new HashMap<>(input);
        if (!input.isEmpty()) {
            body.putAll(Map.of("model", MODEL, "stream", stream));
        }
        return body;
    }

    @Test
    void theStateRequiresAReasonExactlyWhereARowSaysSo() throws Exception {
        try (AccessTestPool pool = new AccessTestPool(directory, true)) {
            adoptTwoSettings(pool);
            Map<String, Function<String, Reply>> requests = requestsThatNeedAReason(pool);
            OperationClient operator = pool.client(Sender.OPERATOR);
            // Once members decide, operators cannot change the policy at all.
            Comparator<Endpoint> policyFirst =
                    Comparator.comparing(e -> e.row().reason() != ReasonRule.FOR_ADOPTED_SETTINGS);
            for (Endpoint endpoint : ENDPOINTS.stream().sorted(policyFirst).toList()) {
                ReasonRule rule = endpoint.row().reason();
                if (rule != ReasonRule.FOR_ADOPTED_SETTINGS && !pool.state().membersGovern()) {
                    pool.set("votes.members_decide", "on");
                }
                if (rule == ReasonRule.NONE || rule == ReasonRule.OPTIONAL) {
                    assertThat(call(operator, endpoint, pool.spareKeyId(Sender.MEMBER), false))
                            .as(endpoint.name())
                            .filteredOn(reply -> !Set.of("200", "OK").contains(reply.status()))
                            .noneMatch(reply -> reply.body().contains("give a reason"));
                    continue;
                }
                Function<String, Reply> request =
                        Objects.requireNonNull(
                                requests.remove(endpoint.name()),
                                "add a request for " + endpoint.name());
                Reply without = request.apply("");
                assertThat(without.status())
                        .as("%s: %s", endpoint.name(), without)
                        .isIn("400", "INVALID_ARGUMENT");
                assertThat(without.body()).as(endpoint.name()).containsPattern("reason|why");
                Reply with = request.apply("urgent");
                assertThat(with.status()).as("%s: %s", endpoint.name(), with).isIn("200", "OK");
            }
            assertThat(requests).as("requests whose row asks for no reason").isEmpty();
        }
    }

    private static void adoptTwoSettings(AccessTestPool pool) {
        pool.client(Sender.HOST_KEY).ok("POST", "/v1/keys", Map.of("account", "third"));
        Map<String, String> changes =
                Map.of("pool.max_wait_millis", "20000", "pool.default_answer_tokens", "99");
        String id =
                pool.client(Sender.MEMBER)
                        .ok("POST", "/v1/proposals", Map.of("why", "faster", "changes", changes))
                        .get("id")
                        .stringValue();
        // Two of three ballots decide, so the leader may close the vote before a third arrives.
        for (Sender voter : List.of(Sender.MEMBER, Sender.OPERATOR)) {
            pool.client(voter)
                    .ok("POST", "/v1/proposals/%s/vote".formatted(id), Map.of("in_favour", true));
        }
        pool.advanceUntil(() -> !pool.state().governance().adoptedSettings().isEmpty());
    }

    private static Map<String, Function<String, Reply>> requestsThatNeedAReason(
            AccessTestPool pool) {
        OperationClient operator = pool.client(Sender.OPERATOR);
        OperationClient member = pool.client(Sender.MEMBER);
        List<String> keyIds = new ArrayList<>();
        for (int i = 0; i < 2; i++) {
            keyIds.add(member.ok("POST", "/v1/account/keys", Map.of()).get("id").stringValue());
        }
        String exclusion = "/v1/workers/%s/exclusion".formatted(WORKERS.getFirst());
        Map<String, Function<String, Reply>> requests = new HashMap<>();
        requests.put(
                "POST /v1/keys",
                reason ->
                        operator.send(
                                "POST",
                                "/v1/keys?reason=" + reason,
                                Map.of("account", "pangolin", "tier", "anonymous")));
        requests.put(
                "DELETE /v1/keys/{id}",
                reason ->
                        operator.send(
                                "DELETE",
                                "/v1/keys/" + keyIds.getFirst() + "?reason=" + reason,
                                Map.of()));
        requests.put(
                "POST /v1/policy/settings",
                reason ->
                        operator.send(
                                "POST",
                                "/v1/policy/settings?reason=" + reason,
                                Map.of("settings", Map.of("pool.max_wait_millis", "1000"))));
        requests.put(
                "POST /v1/proposals",
                reason ->
                        member.send(
                                "POST",
                                "/v1/proposals",
                                Map.of("why", reason, "changes", Map.of("about.name", "a"))));
        requests.put(
                "POST /v1/workers/{id}/exclusion",
                reason -> operator.send("POST", exclusion, Map.of("reason", reason)));
        requests.put(
                "DELETE /v1/workers/{id}/exclusion",
                reason -> operator.send("DELETE", exclusion + "?reason=" + reason, Map.of()));
        Map.<String, Map<String, ?>>of(
                        "/v1/people/tier", Map.of("names", List.of(GUEST), "tier", "anonymous"),
                        "/v1/people/suspend", Map.of("names", List.of(GUEST)),
                        "/v1/people/reinstate", Map.of("names", List.of(GUEST)),
                        "/v1/people/delete", Map.of("names", List.of(GUEST)),
                        "/v1/blocks", Map.of("network", "192.0.2.0/24", "seconds", 60),
                        "/v1/lockdown", Map.of())
                .forEach((path, body) ->
                        requests.put(
                                "POST " + path,
                                reason -> operator.send("POST", path + "?reason=" + reason, body)));
        requests.putAll(grpcRequestsThatNeedAReason(pool, keyIds.getLast()));
        return requests;
    }

    private static Map<String, Function<String, Reply>> grpcRequestsThatNeedAReason(
            AccessTestPool pool, String keyId) {
        Map<String, Function<String, Reply>> requests = new HashMap<>();
        Map.<MethodDescriptor<?, ?>, String>of(
                        AccountsGrpc.getCreateKeyMethod(), "account: 'pangolin' tier: 'member'",
                        AccountsGrpc.getRevokeKeyMethod(), "key_id: '%s'".formatted(keyId),
                        AccountsGrpc.getSetPolicyMethod(),
                                "settings {name: 'pool.default_answer_tokens' value: '50'}",
                        AccountsGrpc.getProposeMethod(),
                                "why: 'REASON' changes {name: 'about.name' value: 'b'}",
                        AccountsGrpc.getExcludeWorkerMethod(),
                                "worker_id: 'cellar-okapi' reason: 'REASON'")
                .forEach((method, request) ->
                        requests.put(
                                "Accounts/" + method.getBareMethodName(),
                                reason ->
                                        pool.newClient(Sender.OPERATOR)
                                                .header(Wire.REASON_HEADER, reason)
                                                .call(method, request.replace("REASON", reason))));
        requests.put(
                "Identity/Revoke",
                reason ->
                        pool.client(Sender.COORDINATOR_NODE)
                                .call(
                                        IdentityGrpc.getRevokeMethod(),
                                        "role: NODE_ROLE_WORKER id: 'barn-gecko' reason: '%s'"
                                                .formatted(reason)));
        return requests;
    }

    @Test
    void withoutAQuorumOnlyOperationsThatCheckNoKeyRespond() {
        GatewayOptions options =
                GatewayFixture.OPTIONS.withPublicAddress(new PublicAddress("localhost", 443));
        try (GatewayFixture cutOff = new GatewayFixture(options);
                OperationClient visitor =
                        new OperationClient(cutOff.gateway.url(), Transport.OPEN, null, "none")) {
            cutOff.pool.log.ageMillis = ApiKeyAuthenticator.MAX_STALENESS_MILLIS + 1;
            for (Endpoint endpoint : ENDPOINTS) {
                Permission permission = endpoint.row().permission();
                boolean checksKey =
                        permission.nodes() == null
                                && permission != Permission.ANYONE
                                && permission != Permission.MONITORING;
                Reply reply = call(visitor, endpoint, "unknown", false).getFirst();
                assertThat(reply.body().contains("has not reached a majority"))
                        .as("%s: %s", endpoint.name(), reply.status())
                        .isEqualTo(checksKey);
            }
            assertThat(cutOff.caller.get("/metrics").status()).isEqualTo(200);
        }
    }

    @Test
    void otherSpellingsAndMethodsReachNoOtherRow() {
        try (GatewayFixture fixture = new GatewayFixture();
                OperationClient host =
                        new OperationClient(
                                fixture.gateway.url(),
                                Transport.OPEN,
                                null,
                                ScriptedPool.HOST_KEY)) {
            Function<String, String> status =
                    request -> {
                        String[] parts = request.split(" ", -1);
                        return String.valueOf(
                                fixture.caller.send(parts[0], parts[1], "none", Map.of()).status());
                    };
            assertThat(
                            Stream.of(
                                            "GET /v1/backup",
                                            "HEAD /v1/backup",
                                            "GET /v1//backup",
                                            "GET /v1/%62ackup")
                                    .map(status))
                    .containsOnly("401");
            assertThat(
                            Stream.of(
                                            "GET /v1/backup/",
                                            "GET /v1/v1/backup",
                                            "GET /backup",
                                            "GET /v1/nothing")
                                    .map(status))
                    .containsOnly("404");
            assertThat(Stream.of("OPTIONS /v1/backup", "PUT /v1/keys", "POST /health").map(status))
                    .containsOnly("405");
            assertThat(Stream.of("HEAD /health", "HEAD /v1/about", "GET /models/").map(status))
                    .containsOnly("200");
            host.ok("POST", "/v1/policy/settings", Map.of("settings", Map.of("anonymous", "off")));
            assertThat(
                            Stream.of(
                                            "GET /models/",
                                            "GET /v1/v1/models",
                                            "GET /v1/api/tags",
                                            "GET /v1/nothing",
                                            "PUT /v1/keys")
                                    .map(status))
                    .containsOnly("401");
            assertThat(Stream.of("GET /v1/installer", "GET /nothing").map(status))
                    .containsOnly("404");
            assertThat(status.apply("PUT /v1/about")).isEqualTo("405");
        }
    }

    @Test
    void mountingAnOperationWithoutARowFails() {
        class PatchKeys implements HttpService, MethodRouter {
            @Override
            public Set<HttpMethod> methods() {
                return Set.of(HttpMethod.GET, HttpMethod.PATCH);
            }

            @Override
            public HttpResponse serve(ServiceRequestContext context, HttpRequest request) {
                return HttpResponse.of(200);
            }
        }
        Server server =
                Server.builder()
                        .service("/v1/undeclared", (_, _) -> HttpResponse.of(200))
                        .service("/v1/keys", new PatchKeys())
                        .service(
                                GrpcService.builder()
                                        .addService(new ReachGrpc.ReachImplBase() {})
                                        .build())
                        .build();
        assertThatThrownBy(() -> HttpAccessInterceptor.requireRows(server))
                .hasMessageContainingAll("/v1/undeclared", "PATCH /v1/keys", "sahkar.v1.Reach/Who")
                .hasMessageNotContaining("GET /v1/keys");
    }
}
