package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Moderation.Report.Category;
import coop.sahkar.governance.Tier;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReplayFindingsTest extends OpenPoolFixture {
    @BeforeEach
    void lendAndEarn() {
        member("asha");
        guest("ravi");
        lend("ravi", "attic");
        lend("ravi", "cellar");
        use("asha", "attic");
        use("asha", "cellar");
    }

    private void find(Category category, String donor, String... callers) {
        for (String caller : callers) {
            moderation.reportReplay(
                    Caller.anonymous(caller, Tier.unlimited(AccessPolicy.GUEST)),
                    category,
                    List.of(account(donor).id()));
        }
    }

    private long balance() {
        return log.state().ledger().account(account("ravi").recordName()).balanceMicros();
    }

    @Test
    void threeCallersSuspendAGuestUntilAnOperatorReturnsEverything() {
        long earned = balance();
        find(Category.FAILED_ALONE, "ravi", "a", "a", "a", "b");
        assertThat(standings().refusal("attic")).isEmpty();
        assertThat(earned).isPositive().isEqualTo(balance());

        find(Category.FAILED_ALONE, "ravi", "c", "d");
        use("asha", "attic");
        assertThat(Stream.of("attic", "cellar"))
                .allMatch(id -> standings().refusal(id).isPresent());
        assertThat(balance()).isZero();
        assertThat(record())
                .filteredOn(entry -> entry.contains("\"suspend\""))
                .singleElement()
                .asString()
                .contains("replays on members' machines")
                .doesNotContain("ravi");

        manage(Kind.REINSTATE, "ravi");
        assertThat(balance()).isEqualTo(earned);
        find(Category.FAILED_ALONE, "ravi", "e");
        assertThat(standings().refusal("attic")).isEmpty();
    }

    @Test
    void otherFindingsAndOldOnesSuspendNobody() {
        find(Category.FAILED, "ravi", "a", "b", "c");
        find(Category.DISPUTED, "ravi", "a", "b", "c");
        find(Category.FAILED_ALONE, "asha", "a", "b", "c");
        find(Category.FAILED_ALONE, "ravi", "a", "b");
        time.advance(Duration.ofDays(30));
        find(Category.FAILED_ALONE, "ravi", "c");

        assertThat(List.of(account("ravi"), account("asha")))
                .allMatch(one -> one.suspension().isEmpty());
    }

    @Test
    void aUserCannotReportAFinding() {
        assertThatThrownBy(() ->
                        moderation.report(
                                HOST, "id", "failed_alone", List.of(account("ravi").id())))
                .hasMessageContaining("wrong, harmful or spam");
    }
}
