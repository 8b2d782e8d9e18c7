package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.coordinator.control.status.CoordinatorPeers;
import coop.sahkar.coordinator.dashboard.Dashboard;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.Shares;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.ServerSentEvents;
import coop.sahkar.coordinator.gateway.page.AddressRedactor;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.PoolSummary;
import coop.sahkar.coordinator.gateway.page.WorkerListing;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.model.capacity.Fits;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ListFitsReply;
import coop.sahkar.proto.v1.PeerDescription;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Polls the pool's status for the dashboard, on request and while there are subscribers. Each
 * snapshot is computed and serialized once, regardless of their number. All work runs on one
 * thread.
 */
public final class PoolMonitor implements AutoCloseable {

    /** The poll interval while there are subscribers. */
    public static final int POLL_MILLIS = 2_000;

    private final GatewayPool pool;
    private final GenerationRunner runner;
    private final Dashboard dashboard;
    private final WorkerPseudonyms names;
    private final Time time;
    private final PeriodicTask loop;
    private final Set<Subscriber> subscribers = ConcurrentHashMap.newKeySet();
    private final Shares places = new Shares(GatewayLimits.MAX_WATCHERS);

    // The fields below are confined to the loop's thread.
    private final Map<PageVisibility, Snapshot> snapshots = new EnumMap<>(PageVisibility.class);
    private PoolStatus status = PoolStatus.getDefaultInstance();
    private final Map<PageVisibility, HttpData> statusBodies = new EnumMap<>(PageVisibility.class);
    private PoolStatus serializedStatus = PoolStatus.getDefaultInstance();
    private long polledAtMillis = Long.MIN_VALUE;

    /** The dashboard data for one visibility level, as JSON and as a server-sent event. */
    private record Snapshot(HttpData json, HttpData event, WorkerListing machines) {}

    /** A client of the event stream. */
    private static final class Subscriber {
        private final HttpResponseWriter response;
        private final PageVisibility visibility;

        /** Whether the client has yet to consume the last write. */
        private final AtomicBoolean writePending = new AtomicBoolean();

        /** The last event sent; confined to the loop's thread. */
        private @Nullable HttpData lastSent;

        Subscriber(HttpResponseWriter response, PageVisibility visibility) {
            this.response = response;
            this.visibility = visibility;
        }

        /**
         * Sends the event if it has changed, or else a keep-alive. Skips a client with a pending
         * write.
         */
        void send(HttpData event) {
            if (response.isOpen() && writePending.compareAndSet(false, true)) {
                var _ =
                        response.tryWrite(
                                event.equals(lastSent) ? ApiFormat.pingComment("") : event);
                lastSent = event;
                var _ = response.whenConsumed().thenRun(() -> writePending.set(false));
            }
        }
    }

    public PoolMonitor(GatewayPool pool, GenerationRunner runner, WorkerPseudonyms names) {
        this.pool = pool;
        this.runner = runner;
        this.dashboard = pool.dashboard();
        this.names = names;
        this.time = pool.time();
        this.loop = new PeriodicTask("pool-watch", time);
        dashboard.setServing(true);
        loop.start(this::tick, 0, POLL_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** {@code GET /v1/pool}. */
    HttpResponse snapshot(PageVisibility visibility) {
        return HttpResponse.of(
                pool.checkModelFiles()
                        .thenApply(_ -> respondAsync(() -> freshSnapshot(visibility).json())));
    }

    /**
     * {@code GET /status}: placement, missing layers, latencies and repairs.
     *
     * @param own the ids of a guest's workers
     */
    public HttpResponse status(PageVisibility visibility, Set<String> own, Viewer viewer) {
        UnaryOperator<PoolStatus> redaction =
                visibility == PageVisibility.NAMES
                        ? all -> AddressRedactor.redact(all, viewer)
                        : names.except(own)::redact;
        if (viewer.seesAll() || !viewer.workers().isEmpty()) {
            return respondAsync(() -> statusBody(redaction.apply(pool.status())));
        }
        return respondAsync(() -> {
            PoolStatus current = pool.status();
            if (!current.equals(serializedStatus)) {
                statusBodies.clear();
            }
            serializedStatus = current;
            return statusBodies.computeIfAbsent(
                    visibility, _ -> statusBody(redaction.apply(current)));
        });
    }

    private static HttpData statusBody(PoolStatus status) {
        return HttpData.wrap(Json.bytes(StatusFields.of(status)));
    }

    /** {@code GET /v1/pool/machines}. */
    HttpResponse machines(PageVisibility visibility, Set<String> own, PageRequest page) {
        return respondAsync(() ->
                HttpData.wrap(
                        Json.bytes(
                                freshSnapshot(visibility)
                                        .machines()
                                        .naming(own)
                                        .page(page.first(), page.count(), page.search()))));
    }

    /** {@code GET /v1/pool/capacity}. */
    HttpResponse capacity(PageVisibility visibility) {
        return HttpResponse.of(
                pool.listFits()
                        .thenApply(fits -> respondAsync(() -> capacityJson(fits, visibility)))
                        .exceptionally(FitRoute::overloaded));
    }

    private HttpData capacityJson(ListFitsReply fits, PageVisibility visibility) {
        Snapshot _ = freshSnapshot(visibility);
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "list");
        fields.put("lent_bytes", new PoolCapacity(status).lentBytes());
        fields.put("unavailable", fits.getUnavailableList().stream().map(Fits::fields).toList());
        fields.put("data", fits.getWellKnownList().stream().map(Fits::fields).toList());
        return HttpData.wrap(Json.bytes(fields));
    }

    private HttpResponse respondAsync(Supplier<HttpData> body) {
        try {
            return HttpResponse.of(
                    CompletableFuture.supplyAsync(
                            () ->
                                    HttpResponse.of(
                                            ResponseHeaders.builder(200)
                                                    .contentType(MediaType.JSON_UTF_8)
                                                    .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                                                    .build(),
                                            body.get()),
                            loop));
        } catch (RejectedExecutionException closing) {
            return OpenAiErrors.response(Problems.coordinatorStopping());
        }
    }

    /** {@code GET /v1/pool/events}: streams the current snapshot and every change. */
    HttpResponse events(ServiceRequestContext context) {
        PageVisibility visibility = Callers.visibility(context);
        HttpResponseWriter response = HttpResponse.streaming();
        response.write(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.EVENT_STREAM)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set("x-accel-buffering", "no")
                        .build());
        Subscriber subscriber = new Subscriber(response, visibility);
        Shares.Lease place = Callers.lease(places, context);
        if (!place.tryAdd(1)) {
            response.write(ApiFormat.pingComment("too many subscribers; try again later"));
            response.close();
            return response;
        }
        subscribers.add(subscriber);
        var _ = pool.checkModelFiles();
        var _ =
                response.whenComplete()
                        .handle((_, _) -> {
                            subscribers.remove(subscriber);
                            place.close();
                            return null;
                        });
        var _ =
                response.whenConsumed()
                        .thenRunAsync(
                                () -> subscriber.send(freshSnapshot(visibility).event()), loop);
        return response;
    }

    private void tick() {
        int waiting = runner.admission().queuedCount();
        dashboard.count(new ActivityHistory.Bucket(0, 0, waiting), time.unixMillis());
        if (subscribers.isEmpty()) {
            return;
        }
        poll();
        subscribers.forEach(
                subscriber -> subscriber.send(cachedSnapshot(subscriber.visibility).event()));
    }

    private void poll() {
        status = pool.status();
        polledAtMillis = time.monotonicMillis();
        snapshots.clear();
    }

    private Snapshot freshSnapshot(PageVisibility visibility) {
        long age = time.monotonicMillis() - polledAtMillis;
        if (polledAtMillis == Long.MIN_VALUE || age >= POLL_MILLIS) {
            poll();
        }
        return cachedSnapshot(visibility);
    }

    private Snapshot cachedSnapshot(PageVisibility visibility) {
        return snapshots.computeIfAbsent(visibility, this::render);
    }

    private Snapshot render(PageVisibility visibility) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "pool");
        fields.put("coordinators", Math.max(1, status.getCoordinatorsCount()));
        fields.put("led", !status.getLeaderId().isEmpty());
        fields.put("certificates", pool.transport().tls().isPresent());
        fields.put("home", status.getHome());
        List<PeerDescription> peers =
                pool.peers().map(CoordinatorPeers::lastPoll).orElse(List.of());
        fields.put(
                "running",
                status.getRunning() + peers.stream().mapToInt(PeerDescription::getRunning).sum());
        fields.put(
                "waiting",
                status.getWaiting() + peers.stream().mapToInt(PeerDescription::getWaiting).sum());
        fields.put("machines", PoolSummary.workerTotals(status));
        boolean named = visibility == PageVisibility.NAMES;
        Map<String, WorkerStatus> workers = new HashMap<>();
        status.getWorkersList()
                .forEach(worker -> workers.put(worker.getHello().getWorkerId(), worker));
        UnaryOperator<String> labels =
                id ->
                        named && workers.containsKey(id)
                                ? Outages.label(workers.get(id))
                                : names.displayName(id, visibility);
        fields.put(
                "models",
                PoolSummary.models(
                        named
                                ? AddressRedactor.redact(status, Viewer.VISITOR)
                                : names.redact(status),
                        pool.models().stream()
                                .map(model ->
                                        named ? AddressRedactor.redact(model) : names.redact(model))
                                .toList()));
        fields.put("owners", named ? PoolSummary.owners(status) : null);
        fields.put("absent", PoolSummary.absentWorkers(status, named));
        DashboardState history = dashboard.state();
        fields.put(
                "events",
                history.events().stream()
                        .map(event -> eventFields(event, visibility, labels))
                        .toList());
        ActivityHistory activity = history.activity();
        long minute = TimeUnit.MILLISECONDS.toMinutes(time.unixMillis());
        fields.put("hour", activity.lastHour(minute).stream().map(PoolMonitor::toRow).toList());
        fields.put("day", activity.lastDay(minute).stream().map(PoolMonitor::toRow).toList());
        WorkerListing machines =
                new WorkerListing(
                        status,
                        id -> names.displayName(id, visibility),
                        labels,
                        id -> history.worker(id).sinceMillis());
        byte[] json = Json.bytes(fields);
        return new Snapshot(HttpData.wrap(json), ServerSentEvents.event(json), machines);
    }

    private Map<String, Object> eventFields(
            PoolEvent event, PageVisibility visibility, UnaryOperator<String> labels) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("at", event.atMillis() / 1_000);
        fields.put("what", event.type().name().toLowerCase(Locale.ROOT));
        fields.put(
                "machines",
                event.workers().stream().map(id -> names.displayName(id, visibility)).toList());
        fields.put("names", event.workers().stream().map(labels).toList());
        fields.put("count", event.count());
        return fields;
    }

    private static List<Long> toRow(ActivityHistory.Bucket sum) {
        return List.of(sum.requests(), sum.tokens(), (long) sum.waiting());
    }

    @Override
    public void close() {
        dashboard.setServing(false);
        loop.close();
        subscribers.forEach(subscriber -> subscriber.response.close());
    }
}
