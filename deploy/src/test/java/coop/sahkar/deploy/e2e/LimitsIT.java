package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.proto.v1.ClusterGrpc;
import coop.sahkar.proto.v1.GroupRequest;
import coop.sahkar.proto.v1.TransferRequest;
import coop.sahkar.testing.StricterInCampaign;
import coop.sahkar.testing.SystemStage;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * Ten keys send ten times as many requests as they may, to three coordinators in turn. The clock is
 * paused and moves only between rounds, so every count and every {@code Retry-After} is exact.
 * Queues are off, so that the excess is refused.
 */
@StricterInCampaign
@SystemStage
class LimitsIT extends WithPool {
    private static final int KEYS = 10;
    private static final int PER_MINUTE = 20;
    private static final long ROUND_MILLIS = 60_000 / PER_MINUTE / 10;
    private static final int SECONDS = Boolean.getBoolean("sahkar.campaign") ? 130 : 9;

    /** The limiter counts in slices; a request leaves the window a minute after its slice ends. */
    private static final long SLICE_MILLIS = 500;

    private static final long WINDOW_MILLIS = 60_000 + SLICE_MILLIS;

    private List<Http> gateways = List.of();
    private int accounts;

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.addCoordinator("c2");
        empty.addCoordinator("c3");
        empty.serve(1);
        empty.run(
                "policy",
                "set",
                "anonymous=off",
                "pool.max_waiting_generations=0",
                "tiers.member.requests_per_minute=" + PER_MINUTE);
        gateways = empty.gateways().stream().map(Http::new).toList();
        empty.time().pause();
    }

    @Test
    void exactlyTheLimitPassesWhicheverCoordinatorIsAsked() throws Exception {
        List<String> keys = newKeys(KEYS);
        int passed = flood(keys, SECONDS);
        assertThat(passed).isEqualTo(PER_MINUTE * Math.ceilDiv(SECONDS * 1_000L, WINDOW_MILLIS));
    }

    @Test
    void exactlyTheLimitPassesAfterAnElection() throws Exception {
        pool().time().advance(Duration.ofSeconds(15)); // so that no usage is written meanwhile
        var cluster = ClusterGrpc.newBlockingStub(pool().channel());
        String before = cluster.group(GroupRequest.getDefaultInstance()).getLeaderId();
        String after = cluster.transfer(TransferRequest.getDefaultInstance()).getLeaderId();
        assertThat(after).isNotEmpty().isNotEqualTo(before);
        for (Coordinator coordinator : pool().coordinators()) {
            await("the new leader").until(() -> coordinator.status().getLeaderId().equals(after));
        }

        assertThat(flood(newKeys(KEYS), 9)).isEqualTo(PER_MINUTE);
    }

    @Test
    void aRequestPassesAgainWhenTheWindowEnds() throws Exception {
        String key = newKeys(1).getFirst();
        advanceToTheStartOfASlice();
        for (int i = 0; i < PER_MINUTE; i++) {
            assertThat(chat(i, key).statusCode()).isEqualTo(200);
        }
        pool().time().advance(Duration.ofMillis(WINDOW_MILLIS - 1));
        for (int i = 0; i < gateways.size(); i++) {
            assertRefused(chat(i, key), 1);
        }
        pool().time().advance(Duration.ofMillis(1));
        for (int i = 0; i < gateways.size(); i++) {
            assertThat(chat(i, key).statusCode()).isEqualTo(200);
        }
    }

    /**
     * Sends a request per key and round, and checks each response against a model of the window.
     *
     * @return how many requests of each key passed
     */
    private int flood(List<String> keys, int seconds) throws Exception {
        advanceToTheStartOfASlice();
        List<Long> expiries = new ArrayList<>();
        for (int round = 0; round * ROUND_MILLIS < seconds * 1_000L; round++) {
            long now = round * ROUND_MILLIS;
            List<Long> inWindow = expiries.stream().filter(expiry -> expiry > now).toList();
            List<HttpResponse<String>> responses = sendRound(keys, round);
            if (inWindow.size() < PER_MINUTE) {
                assertThat(responses)
                        .as("after %d ms", now)
                        .allSatisfy(one -> assertThat(one.statusCode()).isEqualTo(200));
                expiries.add(now - now % SLICE_MILLIS + WINDOW_MILLIS);
            } else {
                responses.forEach(one -> assertRefused(one, inWindow.getFirst() - now));
            }
            pool().time().advance(Duration.ofMillis(ROUND_MILLIS));
        }
        return expiries.size();
    }

    private List<HttpResponse<String>> sendRound(List<String> keys, int round) throws Exception {
        List<Callable<HttpResponse<String>>> requests = new ArrayList<>();
        for (String key : keys) {
            int turn = round + requests.size();
            requests.add(() -> chat(turn, key));
        }
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            return threads.invokeAll(requests).stream().map(Future::resultNow).toList();
        }
    }

    private static void assertRefused(HttpResponse<String> response, long waitMillis) {
        assertThat(response.statusCode()).as(response.body()).isEqualTo(429);
        assertThat(response.headers().firstValueAsLong("retry-after"))
                .hasValue(Math.ceilDiv(waitMillis, 1_000));
    }

    private HttpResponse<String> chat(int turn, String key) throws Exception {
        return gateways.get(turn % gateways.size()).chat(pool().model(), key);
    }

    private void advanceToTheStartOfASlice() {
        long slice = Duration.ofMillis(SLICE_MILLIS).toNanos();
        pool().time().advance(Duration.ofNanos(2 * slice - pool().time().nanoTime() % slice));
    }

    /** Creates keys of new accounts, and waits until every coordinator has them. */
    private List<String> newKeys(int count) {
        List<String> keys =
                IntStream.range(0, count)
                        .mapToObj(_ -> pool().createKey("member-" + accounts++))
                        .toList();
        var expected = pool().coordinators().getFirst().pool().state().accounts();
        for (Coordinator coordinator : pool().coordinators()) {
            await("the keys").until(() -> coordinator.pool().state().accounts().equals(expected));
        }
        return keys;
    }
}
