package coop.sahkar.coordinator.gateway.forward;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.AggregatedHttpResponse;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpStatus;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.control.status.CoordinatorPeers.Peer;
import coop.sahkar.coordinator.gateway.access.Location;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.time.Time;
import io.grpc.BindableService;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * Runs each operation at its {@link Location}. Thread-safe.
 *
 * <p>A request goes only to a coordinator that has just described itself as suitable. A dead or
 * deposed leader, or one of an older release, thus never gets it, and it can still run here. Once a
 * write has been sent, it is never repeated.
 */
public final class Forwarder implements AutoCloseable {
    /** Requests with larger bodies are chats, whose handlers read and limit them. */
    private static final int MAX_BODY_BYTES = 128 * 1024;

    /**
     * The concurrent requests per location, so that streams cannot displace the other kinds.
     * Together they stay below {@link GatewayLimits#MAX_STREAMS_PER_CONNECTION}.
     */
    private static final int MAX_CALLS = 160;

    private static final int ELECTION_WAIT_MILLIS = 8_000;
    private static final int RETRY_MILLIS = 200;
    private static final int RETRY_AFTER_MILLIS = 1_000;
    private static final int ID_PREFIX_CHARS = 8;

    private final @Nullable CoordinatorPeers peers;
    private final GatewayPool pool;
    private final Time time;
    private final Map<CallKind, Semaphore> permits = new ConcurrentHashMap<>();
    private final ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor();

    /**
     * Reads have their own permits, so that open dashboards cannot move sign-ups off the leader.
     */
    private record CallKind(Location location, boolean read) {}

    public Forwarder(GatewayPool pool) {
        this.peers = pool.peers().orElse(null);
        this.pool = pool;
        this.time = pool.time();
    }

    /** Returns the service that other coordinators forward to. */
    public List<BindableService> services() {
        return peers == null ? List.of() : List.of(new ForwardingService(peers));
    }

    /** Returns null if there is no other coordinator, or the request was forwarded already. */
    private @Nullable CoordinatorPeers peersFor(ServiceRequestContext context) {
        return peers == null || peers.ids().isEmpty() || ForwardedCallers.of(context).isPresent()
                ? null
                : peers;
    }

    /** False if the request runs here in any case, so that its owner need not be looked for. */
    public boolean canForward(ServiceRequestContext context) {
        return peersFor(context) != null;
    }

    /** Serves a request whose caller has been identified, and whose body has not been read. */
    public HttpResponse serve(
            Location location,
            HttpService local,
            ServiceRequestContext context,
            HttpRequest request)
            throws Exception {
        CoordinatorPeers others = location == Location.LOCAL ? null : peersFor(context);
        if (others == null || runsHere(location, others)) {
            return local.serve(context, request);
        }
        context.setMaxRequestLength(MAX_BODY_BYTES);
        Supplier<Optional<Peer>> target =
                location == Location.CA_KEY_HOLDER
                        ? () -> reachCaKeyHolder(others)
                        : others::reachLeader;
        return HttpResponse.of(
                request.aggregate()
                        .thenApply(whole ->
                                forward(
                                        location,
                                        new ForwardedCall(others, context, whole, time),
                                        target,
                                        () -> RequestReplay.serve(local, context, whole))));
    }

    private boolean runsHere(Location location, CoordinatorPeers others) {
        return switch (location) {
            case LOCAL, OWNER -> true;
            case LEADER, PREFER_LEADER -> others.isLeader();
            case CA_KEY_HOLDER -> pool.transport().tls().isEmpty() || others.self().getHasCaKey();
        };
    }

    private static Optional<Peer> reachCaKeyHolder(CoordinatorPeers others) {
        return others.ids().stream()
                .flatMap(id -> others.reach(id).stream())
                .filter(peer -> peer.description().getHasCaKey())
                .findFirst();
    }

    /** Returns the hex digits that start the id of everything that this coordinator owns. */
    public String idPrefix() {
        return idPrefix(selfId());
    }

    private static String idPrefix(String coordinatorId) {
        return Sha256.hexOf(coordinatorId.getBytes(StandardCharsets.UTF_8))
                .substring(0, ID_PREFIX_CHARS);
    }

    private String selfId() {
        return peers == null ? "" : peers.selfId();
    }

    /** Returns the other coordinator whose {@link #idPrefix} an id has. */
    public Optional<String> ownerOf(String id) {
        return Stream.ofNullable(peers)
                .flatMap(others -> others.ids().stream())
                .filter(peer -> id.startsWith(idPrefix(peer)))
                .findFirst();
    }

    /**
     * Serves an operation at {@link Location#OWNER}.
     *
     * @param owner a coordinator's id; empty for this one
     * @param request with a decompressed body
     * @param local serves the request here; it may block if the caller may
     */
    public HttpResponse serveAt(
            Optional<String> owner,
            ServiceRequestContext context,
            AggregatedHttpRequest request,
            Supplier<HttpResponse> local) {
        CoordinatorPeers others = peersFor(context);
        if (others == null || owner.filter(others.ids()::contains).isEmpty()) {
            return local.get();
        }
        RequestHeaders headers =
                request.headers().toBuilder()
                        .removeAndThen(HttpHeaderNames.CONTENT_ENCODING)
                        .build();
        ForwardedCall call =
                new ForwardedCall(
                        others,
                        context,
                        AggregatedHttpRequest.of(headers, request.content()),
                        time);
        return forward(
                Location.OWNER,
                call,
                () -> owner.flatMap(others::reach),
                () ->
                        HttpResponse.of(
                                CompletableFuture.supplyAsync(
                                        local, context.blockingTaskExecutor())));
    }

    /**
     * Serves an operation whose owner is another coordinator that the request does not name, by
     * asking each in turn. Blocks.
     *
     * @param notFound the 404 response, for when none of them is the owner
     */
    public HttpResponse serveAtAny(
            ServiceRequestContext context,
            AggregatedHttpRequest request,
            Supplier<HttpResponse> notFound) {
        return Stream.ofNullable(peersFor(context))
                .flatMap(others -> others.ids().stream())
                .map(id -> serveAt(Optional.of(id), context, request, notFound).aggregate().join())
                .filter(response -> !response.status().equals(HttpStatus.NOT_FOUND))
                .findFirst()
                .map(AggregatedHttpResponse::toHttpResponse)
                .orElseGet(notFound);
    }

    /**
     * Sends {@code GET path} to every other coordinator in the caller's name. Blocks.
     *
     * @param own this coordinator's response
     * @return the successful responses by coordinator id; only {@code own} for a forwarded request
     */
    public SortedMap<String, ObjectNode> gather(
            ServiceRequestContext context, String path, ObjectNode own) {
        SortedMap<String, ObjectNode> bodies = new ConcurrentSkipListMap<>(Map.of(selfId(), own));
        CoordinatorPeers others = peersFor(context);
        if (others != null) {
            ForwardedCall call = ForwardedCall.get(others, context, path, time);
            try (ExecutorService calls = Executors.newVirtualThreadPerTaskExecutor()) {
                for (String id : others.ids()) {
                    calls.execute(() ->
                            others.reach(id)
                                    .flatMap(call::fetch)
                                    .ifPresent(body -> bodies.put(id, Json.object(body))));
                }
            }
        }
        return bodies;
    }

    /**
     * Serves a request here, but first applies what the leader has applied. A key that another
     * coordinator has just issued may be unknown until then.
     */
    public HttpResponse serveAfterCatchUp(
            HttpService local, ServiceRequestContext context, HttpRequest request)
            throws Exception {
        CoordinatorPeers others = peersFor(context);
        Semaphore limit = permits(Location.LOCAL, true);
        if (others == null || others.isLeader() || !limit.tryAcquire()) {
            return local.serve(context, request);
        }
        Runnable catchUp =
                () ->
                        others.reachLeader()
                                .ifPresent(leader ->
                                        others.catchUp(leader.description().getAppliedIndex()));
        return HttpResponse.of(
                CompletableFuture.runAsync(catchUp, executor)
                        .whenComplete((_, _) -> limit.release())
                        .thenApply(_ ->
                                RequestReplay.onEventLoop(
                                        context, () -> local.serve(context, request))));
    }

    private Semaphore permits(Location location, boolean read) {
        return permits.computeIfAbsent(
                new CallKind(location, read && location == Location.PREFER_LEADER),
                _ -> new Semaphore(MAX_CALLS));
    }

    private HttpResponse forward(
            Location location,
            ForwardedCall call,
            Supplier<Optional<Peer>> target,
            Supplier<HttpResponse> local) {
        Semaphore limit = permits(location, call.isRead());
        if (!limit.tryAcquire()) {
            return location == Location.PREFER_LEADER && call.isRead()
                    ? local.get()
                    : call.error(
                            unavailable(
                                    "This coordinator is forwarding too many requests; try again soon."));
        }
        CompletableFuture<HttpResponse> response = new CompletableFuture<>();
        var _ =
                CompletableFuture.runAsync(
                                () -> {
                                    if (!deliver(location, call, target, response::complete)) {
                                        response.complete(local.get());
                                    }
                                },
                                executor)
                        .whenComplete((_, failure) -> {
                            limit.release();
                            if (failure != null) {
                                response.completeExceptionally(failure);
                            }
                        });
        return HttpResponse.of(response);
    }

    /** Blocks until the response has ended; returns false if the request must run here. */
    private boolean deliver(
            Location location,
            ForwardedCall call,
            Supplier<Optional<Peer>> target,
            Consumer<HttpResponse> respond) {
        long deadline = time.monotonicMillis() + time.stretch(ELECTION_WAIT_MILLIS);
        while (true) {
            ForwardedCall.Outcome outcome =
                    target.get()
                            .map(peer -> call.send(peer, respond))
                            .orElse(ForwardedCall.Outcome.NOT_RUN);
            if (outcome == ForwardedCall.Outcome.RESPONDED) {
                return true;
            }
            if (outcome == ForwardedCall.Outcome.UNKNOWN
                    && location != Location.LEADER
                    && !call.isRead()) {
                respond.accept(
                        call.error(
                                unavailable(
                                        "The coordinator that ran this request stopped responding; check whether the request took effect, and send it again if not.")));
                return true;
            }
            if (location != Location.LEADER
                    || call.isCancelled()
                    || time.monotonicMillis() >= deadline
                    || Objects.requireNonNull(peers).isLeader()) {
                return false;
            }
            time.park(RETRY_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    private static Problem unavailable(String message) {
        return new Problem(Problem.Kind.NOT_LEADER, message, "", RETRY_AFTER_MILLIS);
    }

    @Override
    public void close() {
        executor.shutdownNow();
    }
}
