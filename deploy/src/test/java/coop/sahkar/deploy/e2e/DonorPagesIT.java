package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;
import static org.assertj.core.api.Assertions.withinPercentage;
import static org.awaitility.Awaitility.await;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.worker.agent.WorkerNode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** What donors see of their machines, and what it earns them. */
class DonorPagesIT extends AtAFollower {
    private static final int REQUESTS = 3;
    private static final int TOKENS = 40;
    private static final long TOO_LITTLE_BYTES = 100_000;

    /** Returns a response's JSON, to the browser's key. */
    private static final String FETCH =
            """
            ([path, body]) => fetch(path, {
              method: body ? "POST" : "GET", body: body || undefined,
              headers: {
                authorization: "Bearer " + localStorage.getItem("sahkar.key"),
                "content-type": "application/json",
              },
            }).then((response) => response.text())
            """;

    /** Sends a request for each key at once, and returns the keys in the order of completion. */
    private static final String SATURATE =
            """
            async ([keys, body]) => {
              const order = [];
              await Promise.all(keys.map(async (key) => {
                const headers = { authorization: "Bearer " + key, "content-type": "application/json" };
                const response = await fetch("v1/completions", { method: "POST", body, headers });
                order.push(response.ok ? key : await response.text());
              }));
              return order;
            }
            """;

    @Test
    void pagesAgreeWithTheRequestsAndWithTheQueue() throws Exception {
        run(
                "policy",
                "set",
                "signup.open=on",
                "members_invite=on",
                "ledger.steady_micros=2400",
                "ledger.usage_interval_millis=500");
        for (String tier : List.of("member", "guest")) {
            run(
                    "policy",
                    "set",
                    "tiers.%s.requests_per_minute=0".formatted(tier),
                    "tiers.%s.tokens_per_minute=0".formatted(tier),
                    "tiers.%s.concurrent_sessions=0".formatted(tier));
        }
        WorkerNode first = lend(operator, "asha-pc", LENT_BYTES);
        awaitState(operator, "no_models");
        publish();
        awaitState(operator, "serving");
        Visitor uma = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        uma.open("/join");
        uma.page().getByText("has no spare").waitFor();
        review(uma, "models-in-need");
        signUp(uma, "/invite", "uma");
        Visitor bela = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        bela.setApiKey(run("keys", "create", "--account", "bela"));
        WorkerNode spare = lend(bela, "bela-pc", LENT_BYTES);
        awaitState(bela, "spare");

        for (int i = 0; i < REQUESTS; i++) {
            JsonNode response = fetch(uma, "v1/completions", request(TOKENS));
            assertThat(response.at("/usage/completion_tokens").asInt())
                    .as(response::toString)
                    .isEqualTo(TOKENS);
        }

        assertHistoryAtEveryCoordinator(List.of(operator, bela, uma));
        assertTheSpareHasEarned(bela);
        beThankedByName(bela, uma);
        assertTurnsFollowPriorities(List.of(operator, bela, uma));
        spare.announceTerms(DonorTerms.newBuilder().addAllowedModels("other").build());
        awaitState(bela, "none_allowed");
        spare.announcePause(0, true);
        spare.suspend(0);
        awaitState(bela, "paused");
        bela.page().getByText("other programs need its memory").waitFor();
        first.abortDrain();
        first.close();
        awaitState(operator, "offline");
        showWhyMachinesAreIdle(uma);
    }

    /** No member's machine runs, so none can check the guest's. */
    private void showWhyMachinesAreIdle(Visitor guest) throws Exception {
        lend(guest, "uma-pc", LENT_BYTES);
        awaitState(guest, "on_probation");
        Visitor chen = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        chen.setApiKey(run("keys", "create", "--account", "chen"));
        lend(chen, "chen-pc", TOO_LITTLE_BYTES);
        awaitState(chen, "too_small");
        run("workers", "exclude", "chen-pc", "--reason", "A test.");
        awaitState(chen, "excluded");
    }

    private WorkerNode lend(Visitor donor, String name, long memoryBytes) throws Exception {
        donor.open("/join");
        donor.page().getByText("Get an install command").click();
        return startWorker(donor, name, memoryBytes);
    }

    private static void awaitState(Visitor donor, String state) throws IOException {
        donor.page()
                .waitForCondition(() ->
                        fetch(donor, "v1/account/machines", "")
                                .at("/data/0/state")
                                .asString("")
                                .equals(state));
        donor.open("/account");
        donor.page().setViewportSize(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        donor.page()
                .locator(".own-machines")
                .evaluate("table => table.scrollIntoView({ block: 'center' })");
        review(donor, "donor-" + state);
    }

    private void assertHistoryAtEveryCoordinator(List<Visitor> open) throws IOException {
        String key = keyOf(operator);
        open.forEach(AtAFollower::leave);
        await().until(() ->
                generatedTokens(coordinators.getFirst().coordinator()) == REQUESTS * TOKENS);
        restartFollower();
        for (EmbeddedCoordinator coordinator : coordinators) {
            Visitor asha =
                    visitor("https://" + coordinator.address(), DESKTOP_WIDTH, DESKTOP_HEIGHT);
            asha.setApiKey(key);
            asha.open("/account");
            asha.page().locator(".machine-history dd").getByText("" + REQUESTS * TOKENS).waitFor();
            leave(asha);
        }
        open.forEach(visitor -> visitor.open("/account"));
        awaitState(operator, "serving");
    }

    private static long generatedTokens(Coordinator coordinator) {
        return coordinator.pool().state().dashboard().histories().values().stream()
                .flatMap(history -> history.days().stream())
                .mapToLong(MachineHistory.Day::tokens)
                .sum();
    }

    private void assertTheSpareHasEarned(Visitor bela) throws IOException {
        await().untilAsserted(() -> {
            Ledger ledger = coordinators.getLast().coordinator().pool().state().ledger();
            assertThat(ledger.sumMicros()).isZero();
            assertThat(ledger.account("bela").earnedMicros())
                    .isCloseTo(ledger.account("asha").earnedMicros() / 10, withinPercentage(10));
        });
        awaitState(bela, "spare");
    }

    private static void beThankedByName(Visitor donor, Visitor guest) throws IOException {
        donor.page().getByLabel("Public name").fill("Bela's <i>attic</i>");
        donor.page().getByText("Save the name").click();
        donor.page().getByText("Save an empty name").waitFor();
        guest.open("/together?members");
        guest.page().locator(".contributors").getByText("Bela's <i>attic</i>").waitFor();
        assertThat(guest.page().locator(".contributors").textContent()).doesNotContain("asha");
        assertThat(fetch(guest, "v1/ledger?givers=true&search=ATTIC", "").path("total").asInt())
                .isOne();
        assertThat(fetch(guest, "v1/ledger?givers=true&search=asha", "").path("total").asInt())
                .isZero();
        review(guest, "contributors");
    }

    /** While all wait, the time between an account's turns is inverse to its share of them. */
    private void assertTurnsFollowPriorities(List<Visitor> users) {
        run(
                "policy",
                "set",
                "pool.max_concurrent_generations=1",
                "ledger.prompt_price_micros=0",
                "ledger.answer_price_micros=0");
        await().until(() -> coordinators.getLast().coordinator().maxConcurrentGenerations() == 1);
        Map<String, Double> priorities = new LinkedHashMap<>();
        for (Visitor user : users) {
            String name = fetch(user, "v1/account", "").path("account").asString();
            priorities.put(
                    keyOf(user),
                    fetch(user, "v1/ledger?account=" + name, "").at("/data/0/priority").asDouble());
        }
        assertThat(List.copyOf(priorities.values()))
                .isSortedAccordingTo(Comparator.reverseOrder())
                .doesNotHaveDuplicates()
                .endsWith(1.0);
        List<String> keys = new ArrayList<>();
        for (int round = 0; round < 9; round++) {
            priorities.forEach((key, priority) ->
                    keys.addAll(Collections.nCopies((int) Math.ceil(priority), key)));
        }

        List<?> order = (List<?>) operator.page().evaluate(SATURATE, List.of(keys, request(128)));

        assertThat(order).as("no request failed").allMatch(priorities::containsKey);
        List<?> saturated = order.subList(order.size() / 5, order.size() * 3 / 4);
        double sum = priorities.values().stream().mapToDouble(Double::doubleValue).sum();
        priorities.forEach((key, priority) -> {
            int turns = Collections.frequency(saturated, key);
            System.out.printf("priority %.2f: %d of %d turns%n", priority, turns, saturated.size());
            assertThat((double) turns).isCloseTo(saturated.size() * priority / sum, within(2.0));
        });
    }

    private static String request(int tokens) {
        return "{\"prompt\": \"A\", \"max_tokens\": %d, \"ignore_eos\": true, \"served_by\": [\"asha\"]}"
                .formatted(tokens);
    }

    private static String keyOf(Visitor visitor) {
        return (String) visitor.page().evaluate("localStorage.getItem('sahkar.key')");
    }

    private static JsonNode fetch(Visitor visitor, String path, String body) {
        return JsonMapper.shared()
                .readTree((String) visitor.page().evaluate(FETCH, List.of(path, body)));
    }
}
