package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Waiter;
import coop.sahkar.coordinator.limits.Workload;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AdmissionQueueTest {
    private final AdmissionQueue<String> queue = new AdmissionQueue<>(_ -> 1);
    private long nowMillis;

    /** Columns: requests in arrival order (the letter is the account), and in admission order. */
    @ParameterizedTest
    @CsvSource({
        "a1 a2 a3,          a1 a2 a3",
        "a1 a2 a3 b1,       a1 b1 a2 a3",
        "a1 a2 a3 b1 b2 c1, a1 b1 c1 a2 b2 a3",
        "b1 a1 b2 a2,       b1 a1 b2 a2",
    })
    void accountsTakeTurns(String arrivals, String served) {
        for (String request : arrivals.split(" ", -1)) {
            add(request, "m");
        }
        List<String> order = List.of(served.split(" ", -1));
        for (String request : order) {
            assertThat(queue.position(waiter -> waiter.item().equals(request)))
                    .as("queue position of %s", request)
                    .isEqualTo(order.indexOf(request) + 1);
        }
        assertThat(serveAll(Set.of())).isEqualTo(served);
        assertThat(queue.size()).isZero();
        assertThat(queue.position(_ -> true)).isZero();
    }

    /** The account page promises this ratio, to members and to guests. */
    @Test
    void aDonorIsServedAtLeastItsPriorityTimesAsOftenAsAVisitor() {
        Map<String, Integer> weights = Map.of("member donor", 48, "guest donor", 80, "visitor", 16);
        AdmissionQueue<String> saturated =
                new AdmissionQueue<>(account -> weights.getOrDefault(account, 0));
        Multiset<String> served = HashMultiset.create();
        Consumer<String> request =
                account ->
                        saturated.add(
                                new Waiter<>(
                                        account,
                                        new Flow(
                                                account,
                                                "",
                                                Workload.INTERACTIVE,
                                                !account.startsWith("member")),
                                        "m",
                                        0));
        weights.keySet().forEach(request);

        while (served.count("visitor") < 100) {
            Waiter<String> next = saturated.next(Set.of()).orElseThrow();
            saturated.markServed(next, 0);
            served.add(next.item());
            request.accept(next.item());
        }

        assertThat(served.count("member donor")).isGreaterThanOrEqualTo(300);
        assertThat(served.count("guest donor")).isCloseTo(500, within(1));
    }

    @Test
    void aTurnTakenEarlyRaisesNoShare() {
        for (int i = 0; i < 20; i++) {
            add("a" + i, "m");
            add("b" + i, "m");
        }
        String donor = queue.inLane("m").getLast().flow().account();
        List<String> served = new ArrayList<>();

        while (served.size() < 20) {
            Optional<Waiter<String>> early = queue.nextEarly(donor, _ -> true);
            Waiter<String> next = early.or(() -> queue.next(Set.of())).orElseThrow();
            if (early.isPresent()) {
                queue.markServedEarly(next, 0);
            } else {
                queue.markServed(next, 0);
            }
            served.add(next.flow().account());
        }

        assertThat(served.getFirst()).isEqualTo(donor);
        assertThat(served).filteredOn(donor::equals).hasSize(10);
    }

    @Test
    void servedAccountMovesBehindWaitingOnes() {
        add("a1", "m");
        add("b1", "m");
        add("a2", "m");
        serve(queue.next(Set.of()));
        add("c1", "m");
        assertThat(serveAll(Set.of())).isEqualTo("b1 a2 c1");
    }

    @Test
    void fullModelDoesNotBlockOthers() {
        add("a1", "full");
        add("a2", "free");
        add("b1", "full");
        assertThat(serveAll(Set.of("full"))).isEqualTo("a2");
        assertThat(serveAll(Set.of())).isEqualTo("b1 a1");
    }

    @Test
    void requeuedRequestGoesFirst() {
        add("a1", "m");
        Waiter<String> first = queue.next(Set.of()).orElseThrow();
        queue.markServed(first, nowMillis);
        add("a2", "m");
        queue.addFirst(first);
        assertThat(serveAll(Set.of())).isEqualTo("a1 a2");
    }

    @Test
    void isBoundedAndLeavesHalfToOthers() {
        add("a1", "m");
        add("a2", "m");
        assertThat(queue.isOverLimit(flow("a"), 4)).isFalse();
        add("a3", "m");
        assertThat(queue.isOverLimit(flow("a"), 4)).as("more than half").isTrue();
        assertThat(queue.isOverLimit(flow("b"), 4)).isFalse();
        add("b1", "m");
        add("b2", "m");
        assertThat(queue.isOverLimit(flow("b"), 4))
                .as("five waiters with a limit of four")
                .isTrue();
        assertThat(queue.isOverLimit(flow("c"), 0)).as("queueing is disabled").isTrue();
    }

    @Test
    void removeIfKeepsOtherWaiters() {
        add("a1", "m");
        add("a2", "n");
        add("b1", "m");
        assertThat(queue.removeIf(w -> w.lane().equals("m")))
                .extracting(Waiter::item)
                .containsExactly("a1", "b1");
        assertThat(queue.size()).isEqualTo(1);
        assertThat(queue.hasWaiters("m")).isFalse();
        assertThat(queue.hasWaiters("n")).isTrue();
        assertThatThrownBy(() -> queue.markServed(new Waiter<>("a1", flow("a"), "m", 0), 0))
                .isInstanceOf(IllegalStateException.class);
    }

    @Test
    void retryAfterFollowsTheRecentAdmissionRate() {
        assertThat(queue.retryAfterMillis(0)).as("no admissions yet").isEqualTo(1_000);
        for (int i = 0; i < 10; i++) {
            add("a" + i, "m");
            serve(queue.next(Set.of()));
            nowMillis += 2_000;
        }
        assertThat(queue.retryAfterMillis(nowMillis)).isEqualTo(2_000);
        for (int i = 0; i < 4; i++) {
            add("b" + i, "m");
        }
        assertThat(queue.retryAfterMillis(nowMillis)).as("behind four").isEqualTo(10_000);
        assertThat(queue.retryAfterMillis(nowMillis + 3_600_000))
                .as("the upper bound")
                .isEqualTo(60_000);
    }

    /**
     * Columns: the weights of accounts a, b and c, the total turns, and each account's expected
     * turns.
     */
    @ParameterizedTest
    @CsvSource({
        "1, 1, 1,     30,  10, 10, 10",
        "16, 16, 16,  30,  10, 10, 10",
        "128, 16, 16, 100, 80, 10, 10",
        "128, 64, 64, 100, 50, 25, 25",
        "3, 2, 1,     60,  30, 20, 10",
    })
    void turnsAreSharedByWeight(int a, int b, int c, int turns, int ofA, int ofB, int ofC) {
        AdmissionQueue<String> weighted =
                new AdmissionQueue<>(account ->
                        switch (account) {
                            case "a" -> a;
                            case "b" -> b;
                            default -> c;
                        });
        int[] served = new int[3];
        for (String account : List.of("a", "b", "c")) {
            for (int i = 0; i < turns; i++) {
                weighted.add(new Waiter<>(account, flow(account), "m", 0));
            }
        }
        for (int i = 0; i < turns; i++) {
            Waiter<String> next = weighted.next(Set.of()).orElseThrow();
            weighted.markServed(next, 0);
            served[next.flow().account().charAt(0) - 'a']++;
        }
        assertThat(served[0]).isBetween(ofA - 2, ofA + 2);
        assertThat(served[1]).isBetween(ofB - 2, ofB + 2);
        assertThat(served[2]).isBetween(ofC - 2, ofC + 2);
    }

    /** Heavy contributors keep returning, each time as an account that is new to the queue. */
    @Test
    void nonContributorIsNotStarved() {
        AdmissionQueue<String> weighted =
                new AdmissionQueue<>(account -> account.equals("poor") ? 16 : 128);
        weighted.add(new Waiter<>("poor", flow("poor"), "m", 0));
        int before = 0;
        for (int i = 0; i < 20; i++) {
            weighted.add(new Waiter<>("g", flow("giver" + i), "m", 0));
        }
        while (!weighted.next(Set.of()).orElseThrow().item().equals("poor")) {
            Waiter<String> contributor = weighted.next(Set.of()).orElseThrow();
            weighted.markServed(contributor, 0);
            weighted.add(contributor);
            before++;
        }
        assertThat(before).isBetween(20, 8 * 20);
    }

    /**
     * The letter is the workload: interactive, batch or embedding; k is a chat with another key.
     */
    @ParameterizedTest
    @CsvSource({
        "e1 e2 e3 b1,          b1 e1 e2 e3",
        "b1 b2 b3 i1,          i1 b1 b2 b3",
        "i1 i2 i3 k1,          i1 k1 i2 i3",
        "e1 i1 i2 i3 i4 i5 i6, i1 i2 i3 e1 i4 i5 i6",
    })
    void aChatOvertakesItsAccountsBatchWithoutStarvingIt(String arrivals, String served) {
        for (String request : arrivals.split(" ", -1)) {
            Workload workload =
                    switch (request.charAt(0)) {
                        case 'e' -> Workload.EMBEDDING;
                        case 'b' -> Workload.BATCH;
                        default -> Workload.INTERACTIVE;
                    };
            Flow flow = new Flow("a", request.startsWith("k") ? "other" : "", workload, false);
            queue.add(new Waiter<>(request, flow, "m", 0));
        }
        assertThat(serveAll(Set.of())).isEqualTo(served);
    }

    @Test
    void aBatchThatFillsItsAccountsShareLeavesOnePlaceForItsChat() {
        add("a1", "m");
        add("a2", "m");
        Flow chat = new Flow("a", "", Workload.INTERACTIVE, false);
        queue.add(new Waiter<>("chat1", chat, "m", 0));
        assertThat(queue.isOverLimit(chat, 4)).isFalse();
        queue.add(new Waiter<>("chat2", chat, "m", 0));
        assertThat(queue.isOverLimit(chat, 4)).isTrue();
    }

    private static Flow flow(String account) {
        return new Flow(account, "", Workload.BATCH, false);
    }

    private void add(String request, String model) {
        queue.add(new Waiter<>(request, flow(request.substring(0, 1)), model, nowMillis));
    }

    private void serve(Optional<Waiter<String>> waiter) {
        queue.markServed(waiter.orElseThrow(), nowMillis);
    }

    private String serveAll(Set<String> full) {
        List<String> served = new ArrayList<>();
        Optional<Waiter<String>> next = queue.next(full);
        while (next.isPresent()) {
            served.add(next.get().item());
            serve(next);
            next = queue.next(full);
        }
        return served.stream().collect(Collectors.joining(" "));
    }

    @Test
    void guestsTogetherGetTheTurnsOfOneAccount() {
        for (String guest : List.of("p", "q", "r", "s")) {
            queue.add(new Waiter<>(guest, new Flow(guest, "", Workload.BATCH, true), "m", 0));
        }
        add("a1", "m");
        add("a2", "m");

        assertThat(queue.position(waiter -> waiter.item().equals("a2"))).isEqualTo(4);
        assertThat(serveAll(Set.of())).isEqualTo("p a1 q a2 r s");
    }
}
