package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.FairCache;
import coop.sahkar.coordinator.gateway.generation.ForwardingListener;
import coop.sahkar.coordinator.gateway.generation.GenerationListener;
import coop.sahkar.coordinator.gateway.generation.GenerationRun;
import coop.sahkar.coordinator.gateway.generation.Replayer;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.RouteStageMessage;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.crypto.Mac;

/**
 * The donors of this coordinator's recent responses, so that a caller can report one. It holds no
 * text. Thread-safe.
 */
public final class RecentResponses {
    private static final Duration RETENTION = Duration.ofHours(1);
    private static final int MAX_RESPONSES = 100_000;
    private static final int HASH_BYTES = 12;
    private static final int MAX_UNWRITTEN = 10_000;
    private static final int WRITER_IDLE_SECONDS = 10;

    private final GatewayPool pool;
    private final Replayer replayer;
    private final FairCache<Key, Response> responses;

    private final Optional<ResponseJournal> journal;

    /** No response waits for the disk. If that stalls, entries are kept in memory only. */
    private final Executor writer =
            new ThreadPoolExecutor(
                    0,
                    1,
                    WRITER_IDLE_SECONDS,
                    TimeUnit.SECONDS,
                    new LinkedBlockingQueue<>(MAX_UNWRITTEN),
                    Thread.ofPlatform().daemon().name("response-journal").factory(),
                    new ThreadPoolExecutor.DiscardPolicy());

    /** Both are hashed: a visitor's account is an address, and a gRPC caller chooses the id. */
    private record Key(String caller, String response) {
        String text() {
            return caller + response;
        }
    }

    private record Response(long atMillis, List<String> donors) {}

    RecentResponses(GatewayPool pool, Replayer replayer) {
        this.replayer = replayer;
        this.pool = pool;
        this.responses = new FairCache<>(MAX_RESPONSES, RETENTION.toMillis(), pool.time());
        this.journal = pool.responsesFile().map(ResponseJournal::new);
        journal.ifPresent(file -> file.read(pool.time().unixMillis()).forEach(this::remember));
    }

    private Key key(Caller caller, String responseId) {
        Mac mac = pool.dashboard().pseudonymKey().newMac();
        return new Key(
                hash(mac, "caller " + caller.account()), hash(mac, "response " + responseId));
    }

    private static String hash(Mac mac, String text) {
        byte[] digest = mac.doFinal(text.getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().formatHex(digest, 0, HASH_BYTES);
    }

    private void remember(ResponseJournal.Entry entry) {
        responses.put(
                entry.caller(),
                new Key(entry.caller(), entry.response()),
                new Response(entry.atMillis(), entry.donors()),
                1);
    }

    /** Wraps a listener to record the donors of every route of a response. */
    public GenerationListener track(Caller caller, String responseId, GenerationListener listener) {
        Key key = key(caller, responseId);
        return new ForwardingListener(listener) {
            @Override
            public void onBegin(GenerationRun run) {
                run.setReportKey(key.text());
                super.onBegin(run);
            }

            @Override
            public void onEvent(GenerationEvent event) {
                if (event.hasStarted()) {
                    add(key, event.getStarted().getRouteList());
                } else if (event.hasRerouted()) {
                    add(key, event.getRerouted().getRouteList());
                }
                super.onEvent(event);
            }
        };
    }

    /** A caller can repeat an id, so the list is bounded. */
    private void add(Key key, List<RouteStageMessage> route) {
        List<String> added =
                route.stream()
                        .map(RouteStageMessage::getWorkerId)
                        .map(pool.standings()::donor)
                        .toList();
        synchronized (this) {
            List<String> earlier = donorsOf(key).orElse(List.of());
            List<String> all =
                    Stream.concat(earlier.stream(), added.stream())
                            .distinct()
                            .limit(Limits.MAX_STAGES)
                            .toList();
            var entry =
                    new ResponseJournal.Entry(
                            pool.time().unixMillis(), key.caller(), key.response(), all);
            remember(entry);
            journal.ifPresent(file -> writer.execute(() -> file.append(entry)));
        }
    }

    /** Returns the donors of one of the caller's responses; empty if it is not known here. */
    public Optional<List<String>> donorsOf(Caller caller, String responseId) {
        return donorsOf(key(caller, responseId));
    }

    /** Has one of the caller's responses replayed, if guests served it a short while ago. */
    public void replay(Caller caller, String responseId) {
        replayer.onReported(key(caller, responseId).text());
    }

    private Optional<List<String>> donorsOf(Key key) {
        return Optional.ofNullable(responses.find(key))
                .filter(found -> pool.time().unixMillis() - found.atMillis() < RETENTION.toMillis())
                .map(Response::donors);
    }
}
