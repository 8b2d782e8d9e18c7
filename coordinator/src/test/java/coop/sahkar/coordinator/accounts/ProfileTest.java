package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.DonorProfile.Field;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ProfileTest extends OpenPoolFixture {
    private final ProfileService profiles = new ProfileService(accounts, time);
    private final Caller lina = caller(guest("lina").key());

    @Test
    void aPublicNameIsOptionalUniqueAndNeverRecorded() {
        Caller asha = caller(member("asha"));
        profiles.set(lina, Field.PUBLIC_NAME, "  The   \u0905 attic ");
        assertThat(account("lina").publicName()).isEqualTo("The \u0905 attic");
        for (String refused : List.of("LINA", "the \u0905 ATTIC", "x".repeat(41), "a\u202Eb")) {
            assertThatThrownBy(() -> profiles.set(asha, Field.PUBLIC_NAME, refused))
                    .isInstanceOf(AccountService.RefusedException.class);
        }

        manage(Kind.SUSPEND, "lina");
        assertThat(account("lina").publicName()).isEmpty();
        manage(Kind.REINSTATE, "lina");
        profiles.set(lina, Field.PUBLIC_NAME, " ");

        assertThat(account("lina").profile()).isEqualTo(DonorProfile.NONE);
        assertThat(record()).noneMatch(entry -> entry.contains("attic"));
    }

    @Test
    void aGuestWhoLendsAppliesAndAdmissionGivesTheVote() {
        assertThatThrownBy(() -> profiles.set(lina, Field.APPLICATION, "Hello"))
                .hasMessageContaining("lends a machine");
        lend("lina", "lina-pc");
        profiles.set(lina, Field.APPLICATION, "Hello");
        long now = time.unixMillis();
        assertThat(account("lina").isApplicant(now)).isTrue();
        assertThat(account("lina").isApplicant(now + DonorProfile.APPLICATION_LIFETIME.toMillis()))
                .isFalse();
        profiles.remove(lina, Field.APPLICATION);
        assertThat(account("lina").isApplicant(now)).isFalse();
        profiles.set(lina, Field.APPLICATION, "Hello again");

        manage(Kind.ADMIT, "lina");

        assertThat(VoteRules.members(log.state())).contains(lina.account());
        assertThat(account("lina").profile()).isEqualTo(DonorProfile.NONE);
        assertThatThrownBy(() -> profiles.set(lina, Field.APPLICATION, ""))
                .hasMessageContaining("only a guest");
    }

    @Test
    void anAccountCannotFillTheLogWithChanges() {
        assertThatThrownBy(() ->
                        IntStream.range(0, 100)
                                .forEach(i -> profiles.set(lina, Field.PUBLIC_NAME, "name " + i)))
                .isInstanceOf(AttemptLimiter.LimitedException.class);
    }
}
