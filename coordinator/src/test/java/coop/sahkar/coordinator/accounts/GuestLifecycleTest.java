package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.accounts.SignupService.SignedUp;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.rules.VoteRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.ledger.Ledger;
import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.testing.StricterInCampaign;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.assertj.core.api.Assertions;
import org.junit.jupiter.api.Test;

/** Tests a guest's account from sign-up to its end. */
@StricterInCampaign
class GuestLifecycleTest extends OpenPoolFixture {
    @Test
    void aGuestsNameNeverEntersTheRecordAndLeavesTheStateWithTheAccount() throws IOException {
        String key = guest("wombat").key();
        member("asha");
        lend("asha", "attic");
        lend("wombat", "shed");
        use(log.state().payerOf(account("wombat").id()), "attic");
        use("asha", "shed");
        pass(1);
        people.changeTier(HOST, new Selection.Named(List.of("wombat")), "member");
        accounts.createKey(HOST, "wombat", "", "", "", Optional.empty());
        manage(Kind.SUSPEND, "wombat");
        manage(Kind.REINSTATE, "wombat");

        people.deleteOwn(caller(key));

        assertThat(isRefused(key)).isTrue();
        assertThat(log.state().members().revoked()).hasSize(1);
        assertThat(log.state().ledger().accounts()).containsOnlyKeys("asha", "commons");
        assertLedgerMatchesTheRecord();
        assertThat(record()).anyMatch(entry -> entry.contains("delete_account"));
        ByteArrayOutputStream snapshot = new ByteArrayOutputStream();
        SnapshotCodec.write(log.state(), snapshot);
        assertThat(snapshot.toString(StandardCharsets.ISO_8859_1))
                .contains("asha")
                .doesNotContain("wombat");
    }

    private void assertLedgerMatchesTheRecord() {
        Ledger ledger = log.state().ledger();
        Posting posted = log.state().governance().posted();
        assertThat(ledger.sumMicros()).isZero();
        posted.earnedMicros()
                .forEach((name, micros) ->
                        assertThat(ledger.account(name).earnedMicros()).isEqualTo(micros));
        posted.spentMicros()
                .forEach((name, micros) ->
                        assertThat(ledger.account(name).spentMicros()).isEqualTo(micros));
    }

    @Test
    void admissionGivesTheVoteTheTierAndKeepsTheCredits() {
        SignedUp dev = guest("dev");
        lend("dev", "shed");
        use("commons", "shed");
        pass(1);
        long earned = log.state().ledger().account(dev.account().id()).earnedMicros();

        manage(Kind.ADMIT, "dev");

        assertThat(VoteRules.members(log.state())).containsExactly(dev.account().id());
        assertThat(caller(dev.key()).canVote()).isTrue();
        assertThat(caller(dev.key()).tier().name()).isEqualTo("member");
        assertThat(standings().allows(List.of(), "shed")).isTrue();
        assertThat(log.state().ledger().account("dev").earnedMicros())
                .isPositive()
                .isEqualTo(earned);
        assertLedgerMatchesTheRecord();
    }

    @Test
    void aRecoveryCodeWorksOnceHoweverItIsTypedAndReplacesTheKeys() {
        SignedUp dev = guest("dev");

        SignedUp again =
                signups.recover(
                        " \""
                                + dev.recoveryCode()
                                        .toUpperCase(Locale.ROOT)
                                        .replace('-', ' ')
                                        .replace('0', 'O')
                                + "\"\n",
                        CAFE);

        assertThat(isRefused(dev.key())).isTrue();
        assertThat(caller(again.key()).name()).isEqualTo("dev");
        assertThat(caller(again.key()).hasOwnKey()).as("it may add machines").isTrue();
        String newest = signups.renewRecoveryCode(caller(again.key()));
        for (String code : List.of(dev.recoveryCode(), again.recoveryCode(), "")) {
            assertThatThrownBy(() -> signups.recover(code, CAFE))
                    .hasMessageContaining("No account");
        }
        assertThat(signups.recover(newest, CAFE).account().name()).isEqualTo("dev");
    }

    @Test
    void nobodyTakesANameThatAKeyTrustsOrAnAccountsId() {
        String id = guest("dev").account().id();
        accounts.createKey(HOST, "asha", "member", "", "", Optional.of(List.of("dev")));
        manage(Kind.DELETE, "dev");

        for (String name : List.of("dev", id, "A-s.ha")) {
            assertThatThrownBy(() -> guest(name)).hasMessageContaining("taken");
        }
    }

    @Test
    void onlyGuestsWhoNeitherUseNorLendExpire() {
        Stream.of("idle", "user", "donor", "vouched").forEach(this::guest);
        member("vouched");
        member("asha");
        lend("donor", "shed");
        pass(60);
        apply(
                new Command.RecordDayUsage(
                        new DailyUsage(
                                TimeUnit.MILLISECONDS.toDays(time.unixMillis()),
                                new TreeMap<>(Map.of(account("user").id(), 5L)))));
        pass(30);
        assertThat(log.state().accounts().accounts()).hasSize(5);

        pass(1);

        assertThat(log.state().accounts().accounts().values())
                .map(Account::name)
                .containsExactlyInAnyOrder("user", "donor", "vouched", "asha");
    }

    /** The campaign has 50,000 guests, more than the limit on accounts. */
    @Test
    void theLastGuestOfAYearIsAdmitted() {
        int guests = Boolean.getBoolean("sahkar.campaign") ? 50_000 : 1_000;
        int most = 0;
        for (int i = 0; i < guests; i++) {
            if (i * 365 / guests > (i - 1) * 365 / guests) {
                pass(1);
            }
            String key =
                    signups.signUp("guest" + i, "", "", InetAddresses.fromInteger(0x0A000000 + i))
                            .key();
            assertThat(caller(key).isGuest()).isTrue();
            most = Math.max(most, log.state().accounts().accounts().size());
        }

        assertThat(most)
                .as("the accounts of 91 days")
                .isCloseTo(guests * 91 / 365, Assertions.withinPercentage(2));
        assertThat(log.state().accounts().keys()).hasSameSizeAs(log.state().accounts().accounts());
    }
}
