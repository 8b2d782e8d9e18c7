package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.generation.AdmissionQueue.Flow;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.Problem;
import coop.sahkar.testing.ManualTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AdmissionControllerTest {
    @Test
    void restrictedRequestWaitsForItsWorkersWithoutBlockingOthers() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.maxWaiting = 4;
            pool.restrictedRefusal = Problem.of(Problem.Kind.OVERLOADED, "Full.");
            AdmissionController admission = controller(pool, time);
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> restricted = new ArrayList<>();
            List<RouteResult> other = new ArrayList<>();

            admission.enqueue(restricted::add, flow("asha"), query.withServedBy(List.of("asha")));
            admission.enqueue(other::add, flow("bela"), query);

            assertThat(restricted).isEmpty();
            assertThat(other).singleElement().isInstanceOf(RouteResult.Found.class);
        }
    }

    @Test
    void flexCallersTakeTurnsWhileNobodyElseWaits() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.maxConcurrent = 1;
            pool.maxWaiting = 10;
            AdmissionController standard = controller(pool, time);
            AdmissionController flex = standard.newFlexController();
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> chats = new ArrayList<>();
            AdmissionController.Applicant running = chats::add;
            standard.enqueue(running, flow("chitra"), query);
            standard.enqueue(chats::add, flow("chitra"), query);
            List<String> order = new CopyOnWriteArrayList<>();
            for (String account : List.of("asha", "asha", "asha", "bela", "bela")) {
                flex.enqueue(
                        new AdmissionController.Applicant() {
                            @Override
                            public void onRouted(RouteResult result) {
                                order.add(account);
                                flex.release(this);
                            }
                        },
                        flow(account),
                        query);
            }

            time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));
            assertThat(order).isEmpty();
            standard.release(running);
            time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));

            assertThat(order).containsExactly("asha", "bela", "asha", "bela", "asha");
        }
    }

    @Test
    void requestsTimeOutOnlyWhileTheQueueDoesNotMove() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.maxConcurrent = 1;
            pool.maxWaiting = 10;
            AdmissionController admission = controller(pool, time);
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> results = new CopyOnWriteArrayList<>();
            List<AdmissionController.Applicant> applicants = new ArrayList<>();
            for (int i = 0; i < 5; i++) {
                applicants.add(results::add);
                admission.enqueue(applicants.getLast(), flow("asha"), query);
            }
            Duration almostTimeout =
                    Duration.ofMillis(pool.waitMillis - AdmissionController.POLL_MILLIS);
            for (int i = 0; i < 3; i++) {
                time.advance(almostTimeout);
                admission.release(applicants.get(i));
            }
            assertThat(results).hasSize(4).hasOnlyElementsOfType(RouteResult.Found.class);
            assertThat(admission.requeue(applicants.get(3), query))
                    .as("after a long wait")
                    .isTrue();
            assertThat(admission.runningCount("asha")).isEqualTo(1);
            assertThat(admission.runningCount("bela")).isZero();

            time.advance(almostTimeout);
            assertThat(admission.queuedCount()).isEqualTo(1);
            time.advance(Duration.ofMillis(AdmissionController.POLL_MILLIS));
            assertThat(admission.queuedCount()).isZero();
            assertThat(results.getLast()).isInstanceOf(RouteResult.NoRoute.class);
        }
    }

    @Test
    void chatsOvertakeAPausedResponseOnlyWhileOlderOnesRun() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.maxWaiting = 10;
            AdmissionController admission = controller(pool, time);
            RouteQuery small =
                    RouteQuery.newSession(ScriptedPool.NAME, 64).withKv(new KvTerms(10, 1, 0));
            RouteQuery large = small.withPositions(500).withKv(new KvTerms(400, 1, 0));
            List<String> routed = new CopyOnWriteArrayList<>();
            AdmissionController.Applicant running = _ -> routed.add("running");
            AdmissionController.Applicant paused = _ -> routed.add("paused");
            admission.enqueue(running, flow("asha"), large);
            admission.enqueue(paused, flow("bela"), large);
            Duration poll = Duration.ofMillis(AdmissionController.POLL_MILLIS);
            time.advance(poll);
            pool.freeKvCells = 100;
            admission.awaitCapacity(paused, large);
            time.advance(Duration.ofMillis(2L * pool.waitMillis));

            admission.enqueue(_ -> routed.add("chat"), flow("chitra"), small);
            time.advance(poll);
            admission.release(running);
            admission.enqueue(_ -> routed.add("later chat"), flow("chitra"), small);
            time.advance(poll);
            assertThat(routed).containsExactly("running", "paused", "chat");

            pool.freeKvCells = 1000;
            time.advance(poll);
            assertThat(routed).endsWith("chat", "paused", "later chat");
        }
    }

    @ParameterizedTest
    @CsvSource({
        "a, false, donor asha bela",
        "elsewhere, false, asha bela donor",
        "a, true, asha bela donor"
    })
    void aDonorGoesFirstOnARouteThroughTheirMachineButNoGuestBeforeAMember(
            String machine, boolean isGuest, String order) {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.lend("donor", machine);
            pool.maxConcurrent = 1;
            pool.maxWaiting = 10;
            AdmissionController admission = controller(pool, time);
            Map<String, AdmissionController.Applicant> applicants = new LinkedHashMap<>();
            List<String> routed = new ArrayList<>();
            for (String account : List.of("running", "asha", "bela", "donor")) {
                AdmissionController.Applicant applicant = _ -> routed.add(account);
                applicants.put(account, applicant);
                admission.enqueue(
                        applicant,
                        isGuest && account.equals("donor") ? guest(account) : flow(account),
                        RouteQuery.newSession(ScriptedPool.NAME, 1));
            }

            for (int i = 0; i < 3; i++) {
                admission.release(Objects.requireNonNull(applicants.get(routed.getLast())));
            }

            assertThat(String.join(" ", routed)).isEqualTo("running " + order);
        }
    }

    private static Flow flow(String account) {
        return new Flow(account, "", Workload.BATCH, false);
    }

    @Test
    void guestsFillNeitherTheRunningSlotsNorTheQueueForMembers() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = new ScriptedPool(time);
            pool.open();
            pool.add("a", "127.0.0.1:1");
            pool.maxConcurrent = 4;
            pool.maxWaiting = 4;
            AdmissionController admission = controller(pool, time);
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> guests = new ArrayList<>();
            List<RouteResult> members = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                admission.enqueue(guests::add, guest("guest" + i), query);
            }
            admission.admitResumed(guests::add, guest("resumed"), query);

            admission.enqueue(members::add, flow("asha"), query);
            admission.enqueue(members::add, flow("bela"), query);

            assertThat(guests)
                    .hasSize(16)
                    .filteredOn(RouteResult.Found.class::isInstance)
                    .hasSize(3);
            assertThat(members).singleElement().isInstanceOf(RouteResult.Found.class);
            assertThat(admission.queuedCount()).isEqualTo(5);
        }
    }

    @Test
    void guestsDoNotTakeTheCapacityThatAMemberWaitsFor() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ScriptedPool pool = poolWithAWorker(time);
            pool.maxWaiting = 4;
            pool.refusal = Problem.of(Problem.Kind.OVERLOADED, "Full.");
            AdmissionController admission = controller(pool, time);
            RouteQuery query = RouteQuery.newSession(ScriptedPool.NAME, 1);
            List<RouteResult> results = new ArrayList<>();

            admission.enqueue(results::add, flow("asha"), query);
            admission.enqueue(
                    results::add, guest("guest"), query.withServedBy(List.of(ServedBy.ANYONE)));

            assertThat(results).isEmpty();
        }
    }

    private static Flow guest(String account) {
        return new Flow(account, "", Workload.BATCH, true);
    }

    private static ScriptedPool poolWithAWorker(ManualTime time) {
        ScriptedPool pool = new ScriptedPool(time);
        pool.add("a", "127.0.0.1:1");
        return pool;
    }

    private static AdmissionController controller(ScriptedPool pool, ManualTime time) {
        return new AdmissionController(pool, time.newScheduler("admission"), time::monotonicMillis);
    }
}
