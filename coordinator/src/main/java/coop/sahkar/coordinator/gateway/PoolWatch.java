package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import coop.sahkar.coordinator.page.Activity;
import coop.sahkar.coordinator.page.MachineNames;
import coop.sahkar.coordinator.page.Machines;
import coop.sahkar.coordinator.page.PoolDiary;
import coop.sahkar.coordinator.page.PoolPicture;
import coop.sahkar.coordinator.page.Sight;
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
final class PoolWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PoolWatch.class);

    /** Between two looks while somebody watches. */
    static final int LOOK_MILLIS = 2_000;

    /** So many times rarer are looks while nobody does. */
    private static final int RARELY = 5;

    private final GatewayPool pool;
    private final GenerationRunner runner;
    private final GatewayMetrics metrics;
    private final MachineNames names;
    private final Time time;
    private final ScheduledExecutorService thread;
    private final Set<Watcher> watchers = ConcurrentHashMap.newKeySet();

    // Below: of its thread.
    private final PoolDiary diary = new PoolDiary();
    private final Activity activity = new Activity();
    private final Map<Sight, Picture> pictures = new EnumMap<>(Sight.class);
    private PoolStatus status = PoolStatus.getDefaultInstance();
    private long lookedMillis = Long.MIN_VALUE;
    private int ticks;

    /** What everybody who sees as much is shown, as JSON and as an event. */
    private record Picture(HttpData json, HttpData event, Machines machines) {}

    /** A browser that hears of changes. */
    private static final class Watcher {
        private final HttpResponseWriter response;
        private final Sight sight;

        /** Whether it has not taken yet what it was told last. */
        private final AtomicBoolean behind = new AtomicBoolean();

        /** What it was told last; of the watch's thread. */
        private @Nullable HttpData told;

        Watcher(HttpResponseWriter response, Sight sight) {
            this.response = response;
            this.sight = sight;
        }

        /** What has changed, or else a sign of life; nothing while it has not taken the last. */
        void tell(HttpData event) {
            if (response.isOpen() && behind.compareAndSet(false, true)) {
                var _ = response.tryWrite(event.equals(told) ? AnswerFormat.comment("") : event);
                told = event;
                var _ = response.whenConsumed().thenRun(() -> behind.set(false));
            }
        }
    }

    PoolWatch(
            GatewayPool pool, GenerationRunner runner, GatewayMetrics metrics, MachineNames names) {
        this.pool = pool;
        this.runner = runner;
        this.metrics = metrics;
        this.names = names;
        this.time = pool.time();
        this.thread = time.newScheduler("pool-watch");
        var _ = thread.scheduleWithFixedDelay(this::tick, 0, LOOK_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** {@code GET /v1/pool}. */
    HttpResponse picture(Sight sight) {
        return answered(() -> fresh(sight).json());
    }

    /** {@code GET /v1/pool/machines}. */
    HttpResponse machines(Sight sight, int first, int count, String search) {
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
    HttpResponse events(Sight sight) {
        HttpResponseWriter response = HttpResponse.streaming();
        response.write(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.EVENT_STREAM)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set("x-accel-buffering", "no")
                        .build());
        Watcher watcher = new Watcher(response, sight);
        if (watchers.size() >= GatewayLimits.MAX_WATCHERS) {
            response.write(AnswerFormat.comment("too many watch already; ask again later"));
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

    private Picture fresh(Sight sight) {
        long age = time.monotonicMillis() - lookedMillis;
        if (lookedMillis == Long.MIN_VALUE || age >= LOOK_MILLIS) {
            look();
        }
        return drawn(sight);
    }

    private Picture drawn(Sight sight) {
        return pictures.computeIfAbsent(sight, this::draw);
    }

    private Picture draw(Sight sight) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("object", "pool");
        fields.put("coordinators", pool.coordinators().size());
        fields.put("led", !status.getLeaderId().isEmpty());
        fields.put("certificates", pool.transport().tls().isPresent());
        fields.put("running", status.getRunning());
        fields.put("waiting", status.getWaiting());
        fields.put("machines", PoolPicture.machines(status));
        fields.put("models", PoolPicture.models(status, pool.models()));
        List<Map<String, Object>> events = new ArrayList<>();
        diary.events().forEach(event -> events.add(line(event, sight)));
        fields.put("events", events);
        fields.put("hour", activity.hour().stream().map(PoolWatch::numbers).toList());
        fields.put("day", activity.day().stream().map(PoolWatch::numbers).toList());
        Machines machines = new Machines(status, id -> names.seen(id, sight), diary::sinceMillis);
        byte[] json = Json.bytes(fields);
        return new Picture(HttpData.wrap(json), OpenAiFormat.event(json), machines);
    }

    private Map<String, Object> line(PoolDiary.Event event, Sight sight) {
        Map<String, Object> line = new LinkedHashMap<>();
        line.put("at", event.atMillis() / 1_000);
        line.put("what", event.what().name().toLowerCase(Locale.ROOT));
        line.put("machines", event.machines().stream().map(id -> names.seen(id, sight)).toList());
        line.put("count", event.count());
        return line;
    }

    private static List<Long> numbers(Activity.Sum sum) {
        return List.of(sum.requests(), sum.tokens(), (long) sum.waiting());
    }

    @Override
    public void close() {
        thread.shutdownNow();
        watchers.forEach(watcher -> watcher.response.close());
    }
}
