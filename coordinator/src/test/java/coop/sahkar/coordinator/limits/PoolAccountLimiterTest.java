package coop.sahkar.coordinator.limits;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Tier;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Tests that the leader tracks usage, and that a coordinator decides locally while it cannot reach
 * a leader.
 */
class PoolAccountLimiterTest {
    private final FakeLog log = new FakeLog();
    private final LocalAccountLimiter local =
            new LocalAccountLimiter(log, () -> 1_000, () -> 1_000);
    private final List<String> leaderCalls = new ArrayList<>();
    private Optional<LimitDecision> leaderDecision = Optional.empty();
    private final AccountLimiter limiter =
            new PoolAccountLimiter(
                    log,
                    local,
                    new PoolAccountLimiter.LeaderClient() {
                        @Override
                        public CompletableFuture<Optional<LimitDecision>> acquire(
                                QuotaRequest request) {
                            leaderCalls.add("take " + request.id());
                            return CompletableFuture.completedFuture(leaderDecision);
                        }

                        @Override
                        public void settle(Settlement settlement) {
                            leaderCalls.add("settle " + settlement.id());
                        }
                    });
    private int lastId;

    @BeforeEach
    void twoAMinute() {
        Tier two = new Tier(AccessPolicy.ANONYMOUS, 2, 0, 0, 0, 0);
        log.propose(new SetAccess(new AccessPolicy(true, new TreeMap<>(Map.of(two.name(), two)))));
    }

    @Test
    void theLeaderDecidesLocally() {
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        assertThat(acquire()).isInstanceOf(LimitDecision.Refused.class);
        limiter.settle(new Settlement("1", "a", true, 0));
        assertThat(leaderCalls).isEmpty();
    }

    @Test
    void aFollowerDelegatesToTheLeader() {
        log.leader = "c2";
        leaderDecision =
                Optional.of(
                        new LimitDecision.Refused(
                                Limit.REQUESTS_PER_MINUTE, 700, Budget.NONE, Budget.NONE));
        assertThat(acquire()).isEqualTo(leaderDecision.get());
        limiter.settle(new Settlement("1", "a", true, 0));
        assertThat(leaderCalls).containsExactly("take 1", "settle 1");
    }

    @Test
    void theLeadersGrantsStillCountAfterItIsLost() {
        log.leader = "c2";
        leaderDecision = Optional.of(new LimitDecision.Granted(Budget.NONE, Budget.NONE));
        acquire();
        leaderDecision = Optional.empty(); // the leader does not respond
        assertThat(acquire()).isInstanceOf(LimitDecision.Granted.class);
        log.leader = ""; // an election
        assertThat(acquire()).isInstanceOf(LimitDecision.Refused.class);
        log.leader = "c1"; // this node wins it
        assertThat(acquire()).isInstanceOf(LimitDecision.Refused.class);
        assertThat(local.usage().getFirst().requestsThisMinute()).isEqualTo(2);
    }

    private LimitDecision acquire() {
        return limiter.acquire(
                        new QuotaRequest(Integer.toString(++lastId), "a", 1, 5, Workload.BATCH))
                .join();
    }
}
