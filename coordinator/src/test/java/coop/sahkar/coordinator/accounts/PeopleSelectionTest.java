package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.governance.Moderation;
import coop.sahkar.proto.tls.Transport;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Finds people, and acts on many. */
class PeopleSelectionTest extends OpenPoolFixture {
    private static PeopleFilter filter(String search, String network, String... except) {
        return new PeopleFilter(
                search,
                Optional.empty(),
                List.of(),
                "",
                network,
                0,
                Long.MAX_VALUE,
                List.of(except));
    }

    private List<String> find(PeopleFilter filter) {
        return new PeopleDirectory(log.state(), time.unixMillis())
                .find(filter, Optional.empty()).stream().map(Account::name).toList();
    }

    private List<String> manage(Caller caller, Kind action, PeopleFilter filter, String reason) {
        return people
                .manage(caller, action, new Selection.Matching(filter), reason, Duration.ZERO)
                .stream()
                .map(Account::name)
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"priya-khan", " Priya Khan", "प्रिया", "night owl", "Attic"})
    void aPersonIsFoundByAnyName(String search) {
        Caller priya = caller(guest("Priya Khan").key());
        new ProfileService(accounts, time).set(priya, Field.PUBLIC_NAME, "The Night Owl");
        lend("priya-khan", "attic");
        guest("other");

        assertThat(find(filter(search, ""))).containsExactly("priya-khan");
    }

    @Test
    void aNetworkIsFoundByItsIdOrAnAddress() {
        String id =
                Moderation.networkId(guest("one").account().guest().networkHash()).orElseThrow();
        signups.signUp("other", "", "", CAFE);

        assertThat(find(filter("", id))).containsExactly("one");
        assertThat(find(filter("", "198.51.100.9"))).containsExactly("other");
        assertThatThrownBy(() -> find(filter("", "pool.test"))).hasMessageContaining("IP address");
    }

    @Test
    void anExceptionIsSparedAndAMisspelledOneStopsTheAction() {
        List.of("raider", "Asha Devi").forEach(this::guest);

        assertThatThrownBy(() -> manage(HOST, Kind.DELETE, filter("a", "", "asha-dev"), ""))
                .hasMessageContaining("No account is called asha-dev");

        assertThat(manage(HOST, Kind.DELETE, filter("a", "", "Asha Devi"), ""))
                .containsExactly("raider");
    }

    @Test
    void aSuspensionOfManyAndItsEndLeaveAnEarlierOneAlone() {
        List.of("one", "two", "three").forEach(this::guest);
        manage(Kind.SUSPEND, "one");

        assertThat(manage(HOST, Kind.SUSPEND, PeopleFilter.guestsSince(0), "a raid"))
                .containsExactlyInAnyOrder("two", "three");
        assertThatThrownBy(() -> manage(HOST, Kind.REINSTATE, PeopleFilter.guestsSince(0), ""))
                .hasMessageContaining("such as one for \"spam\"");
        assertThat(manage(HOST, Kind.REINSTATE, filter("", "", "one"), "")).hasSize(2);

        assertThat(account("one").suspension()).isEqualTo("spam");
    }

    @Test
    void deletingAnInvitationsGuestsSparesTheAdmittedAndARefusalKeepsTheLink() {
        InvitationService.Created link =
                new InvitationService(accounts, Transport.OPEN, time)
                        .create(HOST, "http://pool.test", "guest", 1, 100);
        List.of("one", "two")
                .forEach(name -> signups.signUp(name, link.link().fragment(), "", CAFE));
        manage(Kind.ADMIT, "two");
        PeopleFilter invited = PeopleFilter.invited(link.listing().invitation().id());
        PoolState before = log.state();

        assertThatThrownBy(() -> manage(HOST, Kind.SUSPEND, invited, "x".repeat(501)))
                .hasMessageContaining("at most");
        assertThat(log.state()).isEqualTo(before);

        assertThat(manage(HOST, Kind.DELETE, invited, "")).containsExactly("one");
    }

    @Test
    void aSignUpJustBeforeTheLinkIsRevokedIsDeletedToo() {
        InvitationService.Created link =
                new InvitationService(accounts, Transport.OPEN, time)
                        .create(HOST, "http://pool.test", "guest", 1, 100);
        log.beforeProposal =
                () -> {
                    log.beforeProposal = () -> {};
                    signups.signUp("late", link.link().fragment(), "", CAFE);
                };

        assertThat(
                        manage(
                                HOST,
                                Kind.DELETE,
                                PeopleFilter.invited(link.listing().invitation().id()),
                                ""))
                .containsExactly("late");
    }
}
