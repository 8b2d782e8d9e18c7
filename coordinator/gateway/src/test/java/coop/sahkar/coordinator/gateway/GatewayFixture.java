package coop.sahkar.coordinator.gateway;

import static org.awaitility.Awaitility.await;

import com.google.common.collect.ImmutableList;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.GatewayTimeouts;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.testing.TestDefaults;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A gateway in front of scripted heads. Its clock is paused, so no timeout fires and no keep-alive
 * is sent until the test advances it. Failure detectors are stretched, because those inside gRPC
 * and Armeria run on real time.
 */
public final class GatewayFixture implements AutoCloseable {
    /** The default timeouts, except that closing does not wait for running generations. */
    public static final GatewayTimeouts TIMEOUTS = withDrain(1);

    /** The interval at which a generation checks its timeouts. */
    static final Duration TICK = Duration.ofMillis(TIMEOUTS.tickMillis());

    /** A free loopback port and {@link #TIMEOUTS}. */
    public static final GatewayOptions OPTIONS =
            GatewayOptions.defaults().withAddress("127.0.0.1", 0).withTimeouts(TIMEOUTS);

    /**
     * One server for all tests of a class, reset after each test. Register it as a static
     * extension. Metrics, the admission rate behind {@code Retry-After} and the cache of
     * fill-in-middle tokens are not reset, so tests of those start their own server.
     */
    public static final class Shared implements AfterEachCallback, AfterAllCallback {
        private final GatewayOptions options;
        private @Nullable GatewayFixture fixture;

        public Shared() {
            this(OPTIONS);
        }

        Shared(GatewayOptions options) {
            this.options = options;
        }

        public GatewayFixture get() {
            if (fixture == null) {
                fixture = new GatewayFixture(options);
            }
            return fixture;
        }

        @Override
        public void afterEach(ExtensionContext context) {
            if (fixture == null) {
                return;
            }
            if (context.getExecutionException().isEmpty() && fixture.idle()) {
                fixture.reset();
            } else {
                // A leftover generation would be counted in the next test.
                afterAll(context);
            }
        }

        @Override
        public void afterAll(ExtensionContext context) {
            if (fixture != null) {
                fixture.close();
                fixture = null;
            }
        }
    }

    public final ManualTime time;
    public final ScriptedPool pool;
    public final Gateway gateway;
    public final Caller caller;

    /** They outlive a reset, so that no new head gets the port of a cached channel. */
    private final List<ScriptedHead> heads = new ArrayList<>();

    public GatewayFixture() {
        this(OPTIONS);
    }

    public GatewayFixture(GatewayOptions options) {
        this(options, TestDefaults.TIMEOUT_FACTOR);
    }

    GatewayFixture(GatewayOptions options, int timeoutFactor) {
        time = new ManualTime(ManualTime.START, timeoutFactor);
        pool = new ScriptedPool(time);
        gateway = Gateway.start(pool, options);
        caller = new Caller(gateway.url());
        time.awaitScheduled(1); // PoolMonitor has taken its first snapshot
    }

    /** The default timeouts with another drain time, which is real time. */
    static GatewayTimeouts withDrain(int drainMillis) {
        GatewayTimeouts defaults = GatewayTimeouts.DEFAULT;
        return new GatewayTimeouts(
                defaults.firstTokenMillis(),
                defaults.nextTokenMillis(),
                defaults.slowClientMillis(),
                defaults.rerouteMillis(),
                defaults.recoveryMillis(),
                defaults.avoidWorkerMillis(),
                defaults.backoffMillis(),
                defaults.pingMillis(),
                defaults.headersMillis(),
                drainMillis);
    }

    public ScriptedHead head(String worker, ScriptedHead.Script script) {
        ScriptedHead head = new ScriptedHead(script);
        heads.add(head);
        pool.add(worker, head.endpoint());
        return head;
    }

    /** A chat request body; {@code more} holds extra fields, each preceded by a comma. */
    public static String chat(String more) {
        return """
        {"model":"%s","messages":[{"role":"user","content":"What is a worker?"}]%s}\
        """
                .formatted(ScriptedPool.NAME, more);
    }

    /** Moves the clock in one step. */
    public void jump(long millis) {
        time.jump(Duration.ofMillis(millis));
    }

    /**
     * Advances the clock by {@code millis}, then tick by tick until the condition holds. For
     * intervals whose start an HTTP client cannot observe.
     */
    public void advanceUntil(long millis, BooleanSupplier condition) {
        time.advance(Duration.ofMillis(millis));
        await().until(() -> {
            if (condition.getAsBoolean()) {
                return true;
            }
            time.advance(TICK);
            return false;
        });
    }

    /** Waits until the only generation, which has sent no probe, has scheduled a retry. */
    void awaitRetry() {
        time.awaitScheduled(3); // PoolMonitor's tick, the generation's tick and the retry
    }

    /** Lets the head fill all buffers, then runs out the timeout of a client that does not read. */
    void timeOutSlowClient(ScriptedHead head) {
        await().until(() -> !head.calls.isEmpty());
        ScriptedHead.Call call = head.calls.getFirst();
        AtomicInteger before = new AtomicInteger();
        await().until(() -> {
            int sent = call.sent.get();
            return sent > 0 && before.getAndSet(sent) == sent;
        });
        await().until(() -> {
            jump(time.stretch(TIMEOUTS.slowClientMillis()) + 1);
            return call.cancelled.getCount() == 0;
        });
    }

    private boolean idle() {
        return gateway.running() == 0 && gateway.waiting() == 0;
    }

    private void reset() {
        pool.reset();
        // Expires rate limits, daily quotas, stored responses and resumable streams.
        time.jump(Duration.ofDays(1));
    }

    @Override
    public void close() {
        caller.close();
        gateway.close();
        for (ScriptedHead head : heads) {
            head.close();
        }
        time.close();
    }

    /** Runs a generation over gRPC, without a key. */
    List<GenerationEvent> generate(GenerateRequest.Builder request) {
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", URI.create(gateway.url()).getPort())
                        .usePlaintext()
                        .build();
        try {
            return ImmutableList.copyOf(
                    GenerationGrpc.newBlockingStub(channel).generate(request.build()));
        } finally {
            channel.shutdownNow();
        }
    }
}
