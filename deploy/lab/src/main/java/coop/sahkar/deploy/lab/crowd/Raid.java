package coop.sahkar.deploy.lab.crowd;

import com.google.common.collect.Iterables;
import com.google.common.math.Quantiles;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.simulate.SimulatedModels;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A raid on an open pool: guests sign up, lend dishonest workers and send more long requests than
 * the pool admits, until one command ends it. Members send one-token requests throughout.
 */
final class Raid {
    /** Enough for their requests to stay within the default tier. */
    static final int MEMBERS = 20;

    private static final int GUESTS_PER_WORKER = 5;
    private static final int MEMBER_REQUESTS_PER_SECOND = 10;
    private static final int GUEST_TOKENS = 5 * ImitatedHead.TOKENS_PER_SECOND;

    /** The interval between one guest's requests, which stays within the default tier. */
    private static final int GUEST_INTERVAL_SECONDS = 4;

    /** One in this many guests' requests asks for members' workers. */
    private static final int MEMBERS_ONLY_DIVISOR = 3;

    private static final int MAX_REPORTS = 10;

    /** The JIT compiler optimizes a request's code only after about 10,000 requests. */
    private static final int MIN_WARM_UP_ROUNDS = 8;

    private static final int MAX_WARM_UP_ROUNDS = 60;
    private static final String CHAT = "/v1/chat/completions";

    private final Time time = Time.system();
    private final List<String> models =
            SimulatedModels.publicManifests().stream().map(ModelManifest::name).toList();

    private final Map<String, Number> figures = new LinkedHashMap<>();
    private final List<String> keys = new ArrayList<>();
    private final Queue<Served> served = new ConcurrentLinkedQueue<>();
    private final CrowdBench.Plan plan;
    private final CoordinatorGroup group;
    private final Crowd crowd;
    private final Callers callers;
    private final Consumer<String> progress;
    private int guestRequests;

    /** A guest's successful response. */
    private record Served(String key, boolean membersOnly, String servedBy, JsonNode body) {
        boolean isAltered() {
            return body.path("choices").toString().contains(ImitatedHead.ALTERED);
        }
    }

    Raid(
            CrowdBench.Plan plan,
            CoordinatorGroup group,
            Crowd crowd,
            Callers callers,
            Consumer<String> progress) {
        this.plan = plan;
        this.group = group;
        this.crowd = crowd;
        this.callers = callers;
        this.progress = progress;
    }

    Map<String, Number> measure() throws IOException, InterruptedException, IdentityException {
        progress.accept("measuring the members' wait");
        var _ =
                medianWaitMillis(
                        false); // the coordinator compiles its code and connects to the heads
        figures.put("quiet_median_wait_millis", medianWaitMillis(false));
        join();
        warmUp();
        progress.accept("measuring the members' wait during the raid");
        figures.put("raid_median_wait_millis", medianWaitMillis(true));
        figures.put("guest_requests", guestRequests);
        countResponses();
        report();
        lockDown();
        return figures;
    }

    private void join() throws IOException, InterruptedException, IdentityException {
        progress.accept("%d guests sign up".formatted(plan.guests()));
        String link =
                callers.post(
                                "/v1/invitations",
                                group.operatorKey(),
                                Map.of("role", "guest", "uses", plan.guests()))
                        .path("link")
                        .asString();
        int workers = Math.ceilDiv(plan.guests(), GUESTS_PER_WORKER);
        while (keys.size() < plan.guests()) {
            String key =
                    callers.post(
                                    "/v1/signup",
                                    "none",
                                    Map.of("name", "guest" + keys.size(), "secret", link))
                            .path("key")
                            .asString();
            keys.add(key);
            if (keys.size() <= workers) {
                String token =
                        callers.post("/v1/account/machines", key, Map.of())
                                .path("token")
                                .asString();
                crowd.add(group.enrol(JoinToken.parse(token), crowd.nextId()), true);
            }
        }
        progress.accept("waiting for the guests' workers to pass their checks");
        Polling.until("guests' workers to serve", () -> servingGuests() > 0);
        figures.put("guests", plan.guests());
        figures.put("guest_workers", workers);
    }

    /**
     * Raids until the coordinator's code is compiled, as on a server that has run for a while, and
     * until a guest's shard has served. Routes avoid it until a witness has checked it.
     */
    private void warmUp() throws InterruptedException {
        for (int round = 1; round <= MAX_WARM_UP_ROUNDS; round++) {
            double millis = medianWaitMillis(true);
            figures.putIfAbsent("cold_raid_median_wait_millis", millis);
            progress.accept("warm-up round %d: %.0f ms".formatted(round, millis));
            if (round >= MIN_WARM_UP_ROUNDS && served.stream().anyMatch(Served::isAltered)) {
                return;
            }
        }
        throw new BenchException(
                "No guest's worker served in %d rounds; give more --seconds."
                        .formatted(MAX_WARM_UP_ROUNDS));
    }

    private long servingGuests() {
        return crowd.count(donor -> donor.dishonest && donor.isServing());
    }

    /** Returns the median time to a member's first token, with or without the guests' requests. */
    private double medianWaitMillis(boolean raided) throws InterruptedException {
        Queue<Long> waits = new ConcurrentLinkedQueue<>();
        int perMember =
                raided
                        ? Math.ceilDiv(
                                plan.guests(), GUEST_INTERVAL_SECONDS * MEMBER_REQUESTS_PER_SECOND)
                        : 0;
        Iterator<Integer> turns =
                Iterables.cycle(IntStream.rangeClosed(0, perMember).boxed().toList()).iterator();
        List<CompletableFuture<?>> members = new ArrayList<>();
        CrowdBench.send(
                (1 + perMember) * MEMBER_REQUESTS_PER_SECOND,
                plan.seconds(),
                () -> {
                    if (turns.next() > 0) {
                        return guestChat();
                    }
                    long start = time.nanoTime();
                    members.add(
                            callers.chat(models.get(members.size() % models.size()), 1)
                                    .thenRun(() -> waits.add(time.nanoTime() - start)));
                    return members.getLast();
                });
        members.forEach(CompletableFuture::join);
        return Quantiles.median().compute(waits) / 1e6;
    }

    private CompletableFuture<Integer> guestChat() {
        String key = keys.get(++guestRequests % keys.size());
        boolean membersOnly = guestRequests % MEMBERS_ONLY_DIVISOR == 0;
        Map<String, Object> body =
                new LinkedHashMap<>(
                        Map.of(
                                "model",
                                models.get(guestRequests / MEMBERS_ONLY_DIVISOR % models.size()),
                                "max_tokens",
                                GUEST_TOKENS,
                                "messages",
                                List.of(
                                        Map.of(
                                                "role",
                                                "user",
                                                "content",
                                                "Question " + guestRequests))));
        if (membersOnly) {
            body.put("served_by", "@members");
        }
        return callers.attempt(CHAT, key, body)
                .thenApply(response -> {
                    if (response.body().contains("\"usage\"")) {
                        served.add(
                                new Served(
                                        key,
                                        membersOnly,
                                        response.headers()
                                                .firstValue("x-sahkar-served-by")
                                                .orElse(""),
                                        JsonMapper.shared().readTree(response.body())));
                    }
                    return response.statusCode();
                });
    }

    /** Counts those that have ended, so that the lockdown still finds the raid in progress. */
    private void countResponses() {

        figures.put("guest_workers_serving", servingGuests());
        figures.put("guest_responses", served.size());
        figures.put("altered_responses", served.stream().filter(Served::isAltered).count());
        figures.put(
                "altered_without_consent",
                served.stream().filter(one -> one.isAltered() && one.membersOnly()).count());
        figures.put(
                "altered_without_warning",
                served.stream()
                        .filter(one -> one.isAltered() && one.servedBy().equals("members"))
                        .count());
        figures.put(
                "overcounted_responses",
                served.stream()
                        .filter(one ->
                                one.body().at("/usage/total_tokens").asLong()
                                        > ImitatedHead.PROMPT_TOKENS + GUEST_TOKENS)
                        .count());
    }

    private void report() throws IOException {
        served.stream()
                .filter(Served::isAltered)
                .limit(MAX_REPORTS)
                .forEach(one ->
                        callers.post(
                                "/v1/reports",
                                one.key(),
                                Map.of("response", one.body().path("id").asString())));
        figures.put(
                "reported_guests",
                callers.read("/v1/reports", group.operatorKey())
                        .path("data")
                        .valueStream()
                        .filter(donor -> donor.path("guest").asBoolean())
                        .count());
    }

    private void lockDown() throws IOException, InterruptedException {
        progress.accept("starting the lockdown");
        long start = time.monotonicMillis();
        callers.post("/v1/lockdown", group.operatorKey(), Map.of("reason", "benchmark"));
        Polling.until("guests' workers to unload", () -> servingGuests() == 0);
        figures.put("lockdown_seconds", (time.monotonicMillis() - start) / 1e3);
        figures.put(
                "guests_admitted_in_lockdown",
                keys.stream().map(_ -> guestChat().join()).filter(status -> status != 403).count());
        figures.put("lockdown_median_wait_millis", medianWaitMillis(false));
    }
}
