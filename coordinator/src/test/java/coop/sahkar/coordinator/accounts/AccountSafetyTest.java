package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.accounts.SignupService.SignedUp;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.TestDevice;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.governance.Moderation.AddressBlock;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.tls.Transport;
import java.net.InetAddress;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Nobody loses an account by accident, and a sanction hits whom it is meant for. */
class AccountSafetyTest extends OpenPoolFixture {
    private final ProfileService profiles = new ProfileService(accounts, time);

    @Test
    void theCodeFromSignUpWorksAfterAdmission() {
        SignedUp dev = guest("dev");
        manage(Kind.ADMIT, "dev");
        moderation.lockDown(HOST, "a raid", 0);

        SignedUp again = signups.recover(dev.recoveryCode(), CAFE);

        assertThat(caller(again.key()).canVote()).isTrue();
        assertThat(isRefused(dev.key())).isTrue();
        assertThat(signups.recover(again.recoveryCode(), CAFE).account().name()).isEqualTo("dev");
    }

    @Test
    void aMembersRecoveryCodeReplacesTheOneFromSignUp() {
        SignedUp dev = guest("dev");
        manage(Kind.ADMIT, "dev");
        TestDevice laptop = new TestDevice("laptop");
        accounts.members().register(caller(dev.key()), laptop.key().encoded(), false);
        assertThat(account("dev").guest().recoveryHash()).isNotEmpty();

        String statement =
                TestDevice.nextStatement(
                        log.state(), "dev", new Statement.AddDevice(new TestDevice("code").key()));
        accounts.members()
                .submit(statement, laptop.sign(statement), DeviceLabels.Kind.RECOVERY_CODE, HOME);

        assertThatThrownBy(() -> signups.recover(dev.recoveryCode(), CAFE))
                .hasMessageContaining("No account");
    }

    @Test
    void theCodeDoesNotRestoreARevokedMembership() {
        SignedUp dev = guest("dev");
        manage(Kind.ADMIT, "dev");
        accounts.revoke(HOST, caller(dev.key()).key().orElseThrow().id());

        assertThatThrownBy(() -> signups.recover(dev.recoveryCode(), CAFE))
                .hasMessageContaining("only a member with a vote");
    }

    @Test
    void aRecoveryEndsTheJoinTokensAndInvitationsOfTheLostKey() {
        SignedUp dev = guest("dev");
        issueToken("dev", "shed");
        SignedUp again = signups.recover(dev.recoveryCode(), CAFE);
        assertThat(log.state().members().tokens()).isEmpty();

        manage(Kind.ADMIT, "dev");
        set("members_invite", "on");
        String link =
                new InvitationService(accounts, Transport.OPEN, time)
                        .create(caller(again.key()), "http://pool.test", "member", 1, 1)
                        .link()
                        .fragment();
        signups.recover(again.recoveryCode(), CAFE);

        assertThatThrownBy(() -> signups.signUp("thief", link, "", CAFE))
                .hasMessageContaining("revoked");
    }

    @Test
    void theLastOperatorsKeyIsNotRevoked() {
        var first = accounts.createKey(HOST, "asha", "operator", "", "", Optional.empty());
        String id = first.listing().key().id();

        for (Caller caller : List.of(caller(first.secret()), HOST)) {
            assertThatThrownBy(() -> accounts.revoke(caller, id))
                    .hasMessageContaining("without an operator");
        }

        accounts.createKey(HOST, "bela", "operator", "", "", Optional.empty());
        accounts.revoke(caller(first.secret()), id);
        assertThat(isRefused(first.secret())).isTrue();
    }

    @Test
    void aRefusedKeyDoesNotChangeTheTier() {
        IntStream.range(0, 32).forEach(_ -> member("asha"));
        PoolState before = log.state();

        assertThatThrownBy(
                        () -> accounts.createKey(HOST, "asha", "", "guest", "", Optional.empty()))
                .hasMessageContaining("revoke one first");

        assertThat(log.state().accounts()).isEqualTo(before.accounts());
    }

    @Test
    void reportsOutlastTheAccountAndReserveItsName() {
        SignedUp dev = guest("dev");
        moderation.report(caller(""), "r1", "spam", List.of(dev.account().id()));

        people.deleteOwn(caller(dev.key()));

        assertThat(moderation.reportsByDonor(log.state()))
                .singleElement()
                .matches(donor -> donor.donor().startsWith("deleted/dev/"));
        assertThatThrownBy(() -> guest("Dev")).hasMessageContaining("taken");
        pass(30);
        assertThat(guest("dev").account().name()).isEqualTo("dev");
    }

    @Test
    void aBlockSparesTheGuestsWhoJoinedBeforeIt() {
        String earlier = signups.signUp("earlier", "", "", CAFE).key();
        guest("spammer");
        pass(1);
        sanction(Kind.SUSPEND, "spammer", 7);
        pass(1);
        String later = signups.signUp("later", "", "", CAFE).key();

        assertThat(caller(earlier, HOME).suspension()).isEmpty();
        assertThat(caller(later, HOME).suspension()).contains("blocked");
        assertThat(caller("", HOME).suspension()).contains("blocked");
    }

    @Test
    void oneAccountsSanctionNeitherShortensNorLiftsAnothers() {
        List.of("one", "two", "three").forEach(this::guest);
        sanction(Kind.SUSPEND, "one", 30);
        long end = time.unixMillis() + Duration.ofDays(30).toMillis();

        sanction(Kind.SUSPEND, "two", 1);
        manage(Kind.REINSTATE, "two");
        assertThat(moderation.blocks()).map(AddressBlock::untilMillis).containsExactly(end);

        sanction(Kind.DELETE, "three", 1);
        manage(Kind.REINSTATE, "one");
        assertThat(moderation.blocks()).hasSize(1);
    }

    private void sanction(Kind action, String name, int blockDays) {
        people.manage(
                HOST,
                action,
                new Selection.Named(List.of(name)),
                "spam",
                Duration.ofDays(blockDays));
    }

    @Test
    void signUpsAreLimitedAcrossAHomesIpv6Prefix() {
        assertThat(signUps("2001:db8:1:%x::1")).as("one /56").isEqualTo(5);
        assertThat(signUps("2001:db8:2:%x00::1")).as("one /48").isEqualTo(20);
    }

    private int signUps(String pattern) {
        int accepted = 0;
        try {
            for (; accepted < 40; accepted++) {
                InetAddress address = InetAddresses.forString(pattern.formatted(accepted + 1));
                signups.signUp("g" + log.state().accounts().accounts().size(), "", "", address);
            }
        } catch (AttemptLimiter.LimitedException _) {
            // The count is the result.
        }
        return accepted;
    }

    @Test
    void aSignUpBlockCoversTheHomesPrefix() {
        signups.signUp("spammer", "", "", InetAddresses.forString("2001:db8:1:1::1"));
        sanction(Kind.DELETE, "spammer", 1);

        assertThat(caller("", InetAddresses.forString("2001:db8:1:2::1")).suspension())
                .contains("blocked");
        assertThat(caller("", InetAddresses.forString("2001:db8:1:100::1")).suspension()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"pau1", "Павел", "r00t", "adrnin", "priya-khan"})
    void noSignUpPassesForAnotherName(String name) {
        guest("paul");
        guest("pavel");
        profiles.set(caller(guest("dev").key()), Field.PUBLIC_NAME, "Priya Khan");

        assertThatThrownBy(() -> guest(name)).hasMessageContaining("taken");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"PauI", "\u0420aul", "pa\u200Bul", "Admin", "Priya  K\u04BBan", "आशा देवी"})
    void noPublicNamePassesForAnother(String name) {
        guest("paul");
        guest("asha devi");
        Caller priya = caller(guest("priya").key());
        profiles.set(priya, Field.PUBLIC_NAME, "Priya Khan");
        Caller dev = caller(guest("dev").key());

        assertThatThrownBy(() -> profiles.set(dev, Field.PUBLIC_NAME, name))
                .hasMessageContaining("different");
        profiles.set(priya, Field.PUBLIC_NAME, "Priya");
    }
}
