package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;

import com.google.common.collect.Comparators;
import com.google.common.primitives.Ints;
import coop.sahkar.base.http.WebClient;
import coop.sahkar.deploy.cli.connect.InferenceHttp.Reply;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Sends a row until it has a result, or an error that waiting does not cure. Thread-safe. */
final class RowSender {
    /** A row that fails so often inside the pool may be the cause. */
    private static final int MAX_SERVER_FAILURES = 6;

    private static final Set<String> SERVER_FAILURES =
            Set.of("worker_lost", "protocol", "internal");
    private static final Duration FIRST_DELAY = Duration.ofMillis(500);
    private static final int MAX_DOUBLINGS = 5;

    /** A limit may be raised, or reserved tokens returned, long before the stated time. */
    private static final Duration MAX_DELAY = Duration.ofMinutes(1);

    private final Transport transport;
    private final ConcurrencyWindow window;
    private final boolean flex;
    private final Time time;
    private final AtomicInteger inFlight = new AtomicInteger();
    private final AtomicReference<String> waitReason = new AtomicReference<>("");

    /**
     * By path, the model that answered a row without one; a pool's default may change meanwhile.
     */
    private final Map<String, String> defaultModels = new ConcurrentHashMap<>();

    /** Sends one request. */
    interface Transport {
        Reply post(String path, byte[] json) throws IOException, InterruptedException;
    }

    RowSender(Transport transport, ConcurrencyWindow window, boolean flex, Time time) {
        this.transport = transport;
        this.window = window;
        this.flex = flex;
        this.time = time;
    }

    /** Returns why a row has had to wait since the last call; empty if none has. */
    String takeWaitReason() {
        return waitReason.getAndSet("");
    }

    Reply send(Row.Request row) throws InterruptedException {
        int serverFailures = 0;
        for (int attempt = 0; ; attempt++) {
            Duration delay = FIRST_DELAY.multipliedBy(1L << Math.min(attempt, MAX_DOUBLINGS));
            try {
                Reply reply = post(row);
                serverFailures +=
                        SERVER_FAILURES.contains(reply.body().at("/error/code").asString(""))
                                ? 1
                                : 0;
                if (!WebClient.isTransient(reply.status())
                        || serverFailures == MAX_SERVER_FAILURES) {
                    return reply;
                }
                onTransientError(reply);
                delay = Comparators.max(delay, Comparators.min(retryAfter(reply), MAX_DELAY));
            } catch (IOException e) {
                waitReason.set(String.valueOf(e.getMessage()));
            }
            long millis = delay.toMillis();
            time.sleep(
                    millis + ThreadLocalRandom.current().nextLong(millis / 2),
                    TimeUnit.MILLISECONDS);
        }
    }

    private static Duration retryAfter(Reply reply) {
        Integer seconds = Ints.tryParse(reply.headers().firstValue("retry-after").orElse(""));
        return Duration.ofSeconds(seconds == null ? 0 : seconds);
    }

    /** A full queue is how the window is found, and no news for the user. */
    private void onTransientError(Reply reply) {
        boolean daily = reply.headers().firstValue("x-should-retry").isPresent();
        if (reply.status() == 429 && !daily) {
            window.onRefused(inFlight.get());
        } else {
            waitReason.set(message(reply));
        }
    }

    static String message(Reply reply) {
        return reply.body()
                .at("/error/message")
                .asString("HTTP " + reply.status())
                .replaceAll("\\p{Cc}", " ");
    }

    private Reply post(Row.Request row) throws IOException, InterruptedException {
        ObjectNode body = MAPPER.readValue(row.body(), ObjectNode.class);
        if (flex && !body.hasNonNull("service_tier")) {
            body.put("service_tier", "flex");
        }
        boolean namesModel = body.hasNonNull("model");
        if (!namesModel && defaultModels.containsKey(row.path())) {
            body.put("model", defaultModels.get(row.path()));
        }
        Reply reply;
        long startMillis = time.monotonicMillis();
        inFlight.incrementAndGet();
        try {
            reply = transport.post(row.path(), MAPPER.writeValueAsBytes(body));
        } finally {
            inFlight.decrementAndGet();
        }
        if (reply.status() == 200) {
            JsonNode timings = reply.body().path("timings");
            window.onSuccess(
                    time.monotonicMillis() - startMillis,
                    timings.path("prompt_ms").asDouble(0)
                            + timings.path("predicted_ms").asDouble(0));
            if (!namesModel) {
                defaultModels.putIfAbsent(row.path(), reply.body().path("model").asString(""));
            }
        }
        return reply;
    }
}
