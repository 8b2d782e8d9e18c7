package coop.sahkar.coordinator.gateway.generation;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.limits.Workload;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.testing.ManualTime;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ConcurrencyLimiterTest {
    @Test
    void guestsCannotFillTheAccountQueuesForMembers() {
        try (ManualTime time = new ManualTime(ManualTime.START, 1)) {
            ConcurrencyLimiter limiter =
                    new ConcurrencyLimiter(new ScriptedPool(time), time.newScheduler("limiter"));
            List<String> refused = new ArrayList<>();
            int perAccount = 64;
            for (int i = 0; refused.isEmpty(); i++) {
                acquire(limiter, "guest" + i / perAccount, Role.GUEST, refused);
            }
            for (int i = 0; i < perAccount; i++) {
                acquire(limiter, "asha", Role.MEMBER, refused);
            }

            assertThat(refused).singleElement().asString().startsWith("guest");
        }
    }

    private static void acquire(
            ConcurrencyLimiter limiter, String account, Role role, List<String> refused) {
        Caller caller =
                new Caller(account, account, true, role, Tier.unlimited(AccessPolicy.MEMBER));
        var _ =
                limiter.acquire(
                        caller,
                        Workload.EMBEDDING,
                        new ConcurrencyLimiter.Holder(
                                _ -> {}, _ -> refused.add(account), () -> {}));
    }
}
