package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;

import coop.sahkar.base.Backoff;
import coop.sahkar.base.http.RetryAfter;
import coop.sahkar.base.http.WebClient;
import coop.sahkar.deploy.cli.connect.InferenceHttp.Reply;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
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
    private static final Backoff BACKOFF = new Backoff(1_000, 20_000);

    /** A limit may be raised, or reserved tokens returned, long before the stated time. */
    private static final long MAX_STATED_DELAY_MILLIS = 60_000;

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
        for (int attempt = 1; ; attempt++) {
            long delayMillis = BACKOFF.millis(attempt, ThreadLocalRandom.current());
            try {
                Reply reply = post(row);
                serverFailures += SERVER_FAILURES.contains(reply.errorCode()) ? 1 : 0;
                if (!WebClient.isTransient(reply.status())
                        || serverFailures == MAX_SERVER_FAILURES) {
                    return reply;
                }
                onTransientError(reply);
                delayMillis +=
                        Math.min(
                                MAX_STATED_DELAY_MILLIS,
                                RetryAfter.parse(reply.headers(), time.now()).toMillis());
            } catch (IOException e) {
                waitReason.set(String.valueOf(e.getMessage()));
            }
            time.sleep(delayMillis, TimeUnit.MILLISECONDS);
        }
    }

    /** A full pool is how the window is found, and no news for the user. */
    private void onTransientError(Reply reply) {
        if (reply.status() == 429) {
            window.onRefused(inFlight.get());
        }
        if (!reply.errorCode().equals("overloaded")) {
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
