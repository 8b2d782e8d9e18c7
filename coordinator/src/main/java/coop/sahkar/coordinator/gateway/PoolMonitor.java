package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.coordinator.page.ActivityHistory;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.coordinator.page.PoolEventLog;
import coop.sahkar.coordinator.page.PoolSummary;
import coop.sahkar.coordinator.page.WorkerListing;
import coop.sahkar.coordinator.page.WorkerPseudonyms;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks at the pool now and then, more often while somebody watches, and shows all who do the same
 * picture: it is reckoned and written once, however many they are. One thread does all of it.
 */
final class PoolMonitor implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PoolMonitor.class);

    /** Between two looks while somebody watches. */
    static final int LOOK_MILLIS = 2_000;

    /** So many times rarer are looks while nobody does. */
    private static final int RARELY = 5;

    private final GatewayPool pool;
    private final GenerationRunner runner;
    private final GatewayMetrics metrics;
    private final WorkerPseudonyms names;
    private final Time time;
    private final ScheduledExecutorService thread;
    private final Set<Subscriber> watchers = ConcurrentHashMap.newKeySet();

    // Below: of its thread.
    private final PoolEventLog diary = new PoolEventLog();
    private final ActivityHistory activity = new ActivityHistory();
    private final Map<PageVisibility, Snapshot> pictures = new EnumMap<>(PageVisibility.class);
    private PoolStatus status = PoolStatus.getDefaultInstance();
    private long lookedMillis = Long.MIN_VALUE;
    private int ticks;

    /** What everybody who sees as much is shown, as JSON and as an event. */
    private record Snapshot(HttpData json, HttpData event, WorkerListing machines) {}

    /** A browser that hears of changes. */
    private static final class Subscriber {
        private final HttpResponseWriter response;
        private final PageVisibility sight;

        /** Whether it has not taken yet what it was told last. */
        private final AtomicBoolean behind = new AtomicBoolean();

        /** What it was told last; of the watch's thread. */
        private @Nullable HttpData told;

        Subscriber(HttpResponseWriter response, PageVisibility sight) {
            this.response = response;
            this.sight = sight;
        }

        /** What has changed, or else a sign of life; nothing while it has not taken the last. */
        void tell(HttpData event) {
            if (response.isOpen() && behind.compareAndSet(false, true)) {
                var _ = response.tryWrite(event.equals(told) ? ApiFormat.comment("") : event);
                told = event;
                var _ = response.whenConsumed().thenRun(() -> behind.set(false));
            }
        }
    }

    PoolMonitor(
            GatewayPool pool,
            GenerationRunner runner,
            GatewayMetrics metrics,
            WorkerPseudonyms names) {
        this.pool = pool;
        this.runner = runner;
        this.metrics = metrics;
        this.names = names;
        this.time = pool.time();
        this.thread = time.newScheduler("pool-watch");
        var _ = thread.scheduleWithFixedDelay(this::tick, 0, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** {@code GET /v1/pool}. */
    HttpResponse picture(PageVisibility sight) {
        return answered(() -> fresh(sight).json());
    }

    /** {@code GET /v1/pool/machines}. */
    HttpResponse machines(PageVisibility sight, int first, int count, String search) {
        return answered(() ->
                HttpData.wrap(Json.bytes(fresh(sight).machines().page(first, count, search))));
    }

    private HttpResponse answered(Supplier<HttpData> answer) {
        try {
            return HttpResponse.of(
                    CompletableFuture.supplyAsync(
                            () ->
                                    HttpResponse.of(
                                            ResponseHeaders.builder(200)
                                                    .contentType(MediaType.JSON_UTF_8)
                                                    .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                                                    .build(),
                                            answer.get()),
                            thread));
        } catch (RejectedExecutionException closing) {
            return OpenAiErrors.response(Problems.coordinatorStops());
        }
    }

    /** {@code GET /v1/pool/events}: the picture now, and again whenever it has changed. */
    HttpResponse events(PageVisibility sight) {
        HttpResponseWriter response = HttpResponse.streaming();
        response.write(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.EVENT_STREAM)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set("x-accel-buffering", "no")
                        .build());
        Subscriber watcher = new Subscriber(response, sight);
        if (watchers.size() >= GatewayLimits.MAX_WATCHERS) {
            response.write(ApiFormat.comment("too many watch already; ask again later"));
            response.close();
            return response;
        }
        watchers.add(watcher);
        var _ =
                response.whenComplete()
                        .handle((_, _) -> {
                            watchers.remove(watcher);
                            return null;
                        });
        var _ =
                response.whenConsumed()
                        .thenRunAsync(() -> watcher.tell(fresh(sight).event()), thread);
        return response;
    }

    /** How many browsers hear of changes. */
    int watching() {
        return watchers.size();
    }

    private void tick() {
        try {
            if (watchers.isEmpty() && ticks++ % RARELY != 0) {
                activity();
                return;
            }
            look();
            watchers.forEach(watcher -> watcher.tell(drawn(watcher.sight).event()));
        } catch (RuntimeException bug) {
            LOG.error("the pool cannot be shown", bug);
        }
    }

    private void activity() {
        activity.look(
                TimeUnit.MILLISECONDS.toMinutes(time.unixMillis()),
                metrics.answered(),
                metrics.tokens(),
                runner.waiting());
    }

    private void look() {
        status = pool.status();
        lookedMillis = time.monotonicMillis();
        diary.look(status, time.unixMillis());
        activity();
        pictures.clear();
    }

    private Snapshot fresh(PageVisibility sight) {
        long age = time.monotonicMillis() - lookedMillis;
        if (lookedMillis == Long.MIN_VALUE || age >= LOOK_MILLIS) {
            look();
        }
        return drawn(sight);
    }

    private Snapshot drawn(PageVisibility sight) {
        return pictures.computeIfAbsent(sight, this::draw);
    }

    private Snapshot draw(PageVisibility sight) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "pool");
        fields.put("coordinators", pool.coordinators().size());
        fields.put("led", !status.getLeaderId().isEmpty());
        fields.put("certificates", pool.transport().tls().isPresent());
        fields.put("running", status.getRunning());
        fields.put("waiting", status.getWaiting());
        fields.put("machines", PoolSummary.machines(status));
        fields.put("models", PoolSummary.models(status, pool.models()));
        List<Map<String, Object>> events = new ArrayList<>();
        diary.events().forEach(event -> events.add(line(event, sight)));
        fields.put("events", events);
        fields.put("hour", activity.hour().stream().map(PoolMonitor::numbers).toList());
        fields.put("day", activity.day().stream().map(PoolMonitor::numbers).toList());
        WorkerListing machines =
                new WorkerListing(status, id -> names.seen(id, sight), diary::sinceMillis);
        byte[] json = Json.bytes(fields);
        return new Snapshot(HttpData.wrap(json), OpenAiFormat.event(json), machines);
    }

    private Map<String, Object> line(PoolEventLog.Event event, PageVisibility sight) {
        Map<String, Object> line = new LinkedHashMap<>();
        line.put("at", event.atMillis() / 1_000);
        line.put("what", event.what().name().toLowerCase(Locale.ROOT));
        line.put("machines", event.machines().stream().map(id -> names.seen(id, sight)).toList());
        line.put("count", event.count());
        return line;
    }

    private static List<Long> numbers(ActivityHistory.Bucket sum) {
        return List.of(sum.requests(), sum.tokens(), (long) sum.waiting());
    }

    @Override
    public void close() {
        thread.shutdownNow();
        watchers.forEach(watcher -> watcher.response.close());
    }
}
