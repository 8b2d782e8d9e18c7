package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.accounts.SignupService.SignedUp;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.rules.OwnershipRules;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.GuestPolicy;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.proto.tls.Transport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests what operators do to people, and what members can do about it. */
class ModerationTest extends OpenPoolFixture {
    @Test
    void openingAPoolSetsEveryDefaultThatIsMissing() {
        assertThat(log.state().accounts().access().guests()).isEqualTo(GuestPolicy.DEFAULT);
        assertThat(caller(guest("dev").key()).tier()).isEqualTo(GuestPolicy.DEFAULT_TIER);

        set("guests.idle_days", "30 days");
        set("signup.open", "off");
        set("signup.open", "Yes");
        assertThat(log.state().accounts().access().guests().idleDays()).isEqualTo(30);
    }

    @Test
    void aLaterGuestTierHasLimitsAndTakesInTheGuests() {
        set("tiers.guest", "none");
        String key = guest("dev").key();
        assertThat(caller(key).tier().name()).isEqualTo("member");

        set("tiers.guest.requests_per_minute", "3");

        assertThat(caller(key).tier().requestsPerMinute()).isEqualTo(3);
        assertThat(caller(key).tier().tokensPerDay())
                .isEqualTo(GuestPolicy.DEFAULT_TIER.tokensPerDay());
    }

    @ParameterizedTest
    @CsvSource({
        "member, '', '', attic", "member, '', @anyone, attic shed", "member, '', dev, shed",
                "member, '', @members dev, attic shed",
        "member, @members, @ANYONE, attic", "member, asha, @members, attic",
                "member, @members, asha dev, attic", "member, @anyone, '', attic shed",
        "guest, '', '', attic shed", "guest, '', @members, attic",
                "guest, @members, @anyone, attic", "visitor, '', '', attic shed",
        "guest with tools, '', '', attic", "visitor with tools, '', '', attic",
                "guest with tools, '', @anyone, attic shed",
                "guest with tools, @anyone, '', attic shed"
    })
    void guestsWorkersServeOnlyByConsent(
            String who, String ofKey, String ofRequest, String workers) {
        String member = member("asha");
        String guest = guest("dev").key();
        lend("asha", "attic");
        lend("dev", "shed");
        String key = who.startsWith("visitor") ? "" : who.equals("member") ? member : guest;
        if (!ofKey.isEmpty()) {
            key =
                    accounts.createKey(caller(key), "", "", "", "", Optional.of(List.of(ofKey)))
                            .secret();
        }

        Caller caller =
                ofRequest.isEmpty()
                        ? caller(key)
                        : ServedBy.narrow(
                                log.state(), caller(key), List.of(ofRequest.split(" ", -1)));
        List<String> list = (who.endsWith("tools") ? caller.forTools() : caller).servedBy();

        assertThat(Stream.of("attic", "shed").filter(id -> standings().allows(list, id)))
                .containsExactly(workers.split(" ", -1));
        assertThat(standings().allowsGuests(list)).isEqualTo(workers.contains("shed"));
    }

    @ParameterizedTest
    @CsvSource({"@anyone, true", "@members ravi, true", "ravi, false", "ravi asha, false"})
    void aListOfAccountsExcludesOtherMembers(String servedBy, boolean allowed) {
        assertThat(WorkerStandings.allowsAllMembers(List.of(servedBy.split(" ", -1))))
                .isEqualTo(allowed);
    }

    @Test
    void aGuestsMachineDoesNotBecomeAMembersByLosingItsEnrolment() {
        Caller dev = caller(guest("dev").key());
        lend("dev", "shed");

        new MachineService(accounts, (_, _, _) -> "", time).remove(dev, "shed");

        assertThat(standings().allows(List.of(), "shed")).isFalse();
    }

    @Test
    void aSuspensionCoversKeysRecoveryMachinesAndTheSignUpNetwork() {
        SignedUp dev = guest("dev");
        String member = member("asha");
        lend("dev", "shed");

        people.manage(
                HOST,
                Kind.SUSPEND,
                new Selection.Named(List.of(" Dev")),
                "Too much\nspam.",
                Duration.ofDays(7));

        assertThat(caller(dev.key(), CAFE).suspension())
                .startsWith("This account is suspended: Too much spam. ");
        assertThatThrownBy(() -> signups.recover(dev.recoveryCode(), CAFE))
                .hasMessageContaining("Too much spam");
        assertThat(standings().refusal("shed").orElseThrow().reason()).contains("Too much spam");
        assertThat(OwnershipRules.checkCapacity(log.state(), dev.account().id())).isPresent();
        assertThatThrownBy(() -> guest("dev2"))
                .hasMessageContaining("blocked until 2027-01-10")
                .hasMessageNotContaining("spam");
        assertThat(caller(member).suspension()).as("a member on that network").isEmpty();
        assertThat(caller("", CAFE).suspension()).isEmpty();

        manage(Kind.REINSTATE, "dev");
        assertThat(caller(dev.key()).suspension()).isEmpty();
        assertThat(standings().refusal("shed")).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "192.0.2.7, 192.0.2.7, 192.0.2.8",
        "' 192.0.2.99/24 ', 192.0.2.1, 192.0.3.1",
        "[2001:DB8::1], 2001:db8::ffff, 2001:db8:0:1::1",
        "2001:db8::/32, 2001:db8:7::1, 192.0.2.1",
        "::ffff:192.0.2.7, 192.0.2.7, ::1"
    })
    void aBlockCoversItsNetworkUntilItExpires(String network, String inside, String outside) {
        moderation.block(HOST, network, Duration.ofDays(2), "a flood");

        assertThat(caller("", InetAddresses.forString(inside)).suspension()).contains("a flood");
        assertThat(caller("", InetAddresses.forString(outside)).suspension()).isEmpty();
        assertThat(record().getLast()).doesNotContain("192.0", "2001:");

        pass(2);
        assertThat(caller("", InetAddresses.forString(inside)).suspension()).isEmpty();
        assertThat(log.state().accounts().moderation().blocks()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "pool.test",
                "192.0.2.7/",
                "192.0.2.7/33",
                "0.0.0.0/0",
                "192.0.2.0/24/1"
            })
    void aMalformedNetworkIsRefused(String network) {
        assertThatThrownBy(() -> moderation.block(HOST, network, Duration.ofDays(1), "a flood"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageMatching("Give an IP.*|.*8 to 32 bits.");
    }

    @Test
    void aLockdownCoversWhatJoinedSinceItsTime() {
        String old = guest("old").key();
        lend("old", "attic");
        pass(1);
        long raid = time.unixMillis();
        String raider = guest("raider").key();
        lend("raider", "shed");
        String member = member("asha");
        lend("asha", "cellar");

        moderation.lockDown(HOST, "a raid", raid);

        assertThat(Stream.of(old, member))
                .allSatisfy(key -> assertThat(caller(key).suspension()).isEmpty());
        assertThat(Stream.of(raider, ""))
                .allSatisfy(key -> assertThat(caller(key).suspension()).contains("a raid"));
        assertThat(
                        Stream.of("attic", "shed", "cellar")
                                .filter(id -> standings().allows(List.of(ServedBy.ANYONE), id)))
                .containsExactly("attic", "cellar");
        assertThatThrownBy(() -> guest("next")).hasMessageContaining("a raid");

        moderation.endLockdown(HOST);
        assertThat(caller(raider).suspension()).isEmpty();
    }

    @Test
    void oneCommandRemovesEveryGuestOfAnInvitationAndRevokesIt() {
        InvitationService.Created link =
                new InvitationService(accounts, Transport.OPEN, time)
                        .create(HOST, "http://pool.test", "guest", 1, 100);
        String other = guest("other").key();
        List<String> invited =
                Stream.of("one", "two")
                        .map(name -> signups.signUp(name, link.link().fragment(), "", CAFE).key())
                        .toList();
        assertThat(caller(invited.getFirst()).isGuest()).isTrue();

        people.manage(
                HOST,
                Kind.DELETE,
                new Selection.Matching(PeopleFilter.invited(link.listing().invitation().id())),
                "",
                Duration.ZERO);

        assertThat(invited).allMatch(this::isRefused);
        assertThat(isRefused(other)).isFalse();
        assertThatThrownBy(() -> signups.signUp("three", link.link().fragment(), "", CAFE))
                .hasMessageContaining("revoked");
    }

    @Test
    void operatorsCannotSuspendEachOtherOrDeleteMembers() {
        accounts.createKey(HOST, "bela", "operator", "", "", Optional.empty());
        member("asha");
        guest("dev");
        PoolState before = log.state();

        assertThatThrownBy(() -> manage(Kind.SUSPEND, "bela")).hasMessageContaining("recall");
        assertThatThrownBy(() ->
                        people.manage(
                                HOST,
                                Kind.DELETE,
                                new Selection.Named(List.of("dev", "asha")),
                                "",
                                Duration.ZERO))
                .hasMessageContaining("expel");
        assertThatThrownBy(() -> manage(Kind.DELETE, "nobody"))
                .hasMessageContaining("No account is called nobody");
        assertThat(log.state().accounts()).isEqualTo(before.accounts());
    }

    @Test
    void suspendedMembersStillVoteAndOverturnEachMeasure() {
        List<String> keys = Stream.of("asha", "bela", "chen").map(this::member).toList();
        guest("dev");
        set("votes.members_decide", "on");
        assertThatThrownBy(() -> manage(Kind.ADMIT, "dev")).hasMessageContaining("--admit");
        assertThatThrownBy(() ->
                        people.manage(
                                HOST,
                                Kind.DELETE,
                                new Selection.Named(List.of("dev")),
                                "",
                                Duration.ZERO))
                .hasMessageContaining("give a reason");
        int first = record().size();
        people.manage(
                HOST,
                Kind.SUSPEND,
                new Selection.Named(List.of("asha", "bela", "chen", "dev")),
                "a coup",
                Duration.ofDays(1));
        moderation.lockDown(HOST, "a coup", 0);
        moderation.block(HOST, "198.51.100.0/24", Duration.ofDays(1), "a coup");
        moderation.setNotice(HOST, "I rule");

        for (int entry = first; entry < first + 4; entry++) {
            Proposal proposal =
                    accounts.assembly()
                            .propose(
                                    caller(keys.getFirst()),
                                    "no",
                                    new Motion(Motion.Kind.OVERTURN, Integer.toString(entry)),
                                    List.of());
            keys.forEach(key -> accounts.assembly().vote(caller(key), proposal.id(), true));
            apply(new Command.CloseProposal(proposal.id(), time.unixMillis()));
        }

        assertThat(log.state().accounts().accounts().values())
                .map(Account::suspension)
                .containsOnly("");
        assertThat(log.state().accounts().moderation()).isEqualTo(Moderation.NONE);
    }

    @Test
    void reportsAreCountedByDonorOncePerResponseAndExpire() {
        Caller one = caller(guest("one").key());
        String donor = guest("dev").account().id();
        moderation.report(one, "r1", "wrong", List.of(donor, "worker/attic"));
        moderation.report(one, "r1", " Spam", List.of(donor, "worker/attic"));
        moderation.report(one, "r2", "harmful", List.of(donor));
        moderation.report(caller(""), "r3", "wrong", List.of(donor));

        assertThat(moderation.reportsByDonor(log.state()))
                .map(row -> row.donor() + " " + row.reports().size() + " " + row.reporters())
                .containsExactly(donor + " 3 2", "worker/attic 1 1");
        assertThat(log.state().accounts().moderation().toString())
                .doesNotContain(one.account(), "192.0.2");

        pass(30);
        assertThat(log.state().accounts().moderation().reports()).isEmpty();
    }
}
