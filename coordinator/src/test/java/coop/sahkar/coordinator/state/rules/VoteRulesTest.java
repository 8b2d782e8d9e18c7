package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.ProposalRegistry;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Voting rules: who may propose and vote, on which settings, and how a proposal ends. */
class VoteRulesTest {
    private static final String PRICE = "ledger.answer_price_micros";
    private static final String MEMBERS_DECIDE = "votes.members_decide";
    private static final long OPENED = 1_000;

    private final FakeLog log = new FakeLog();

    @Test
    void membersTakeThePolicyOverAndChangeIt() {
        join("asha", Role.MEMBER, 1);
        join("bela", Role.OPERATOR, 2);
        join("script", Role.SERVICE, 3);
        assertThat(refusal(set(MEMBERS_DECIDE, "on"))).contains("once there are 3 with a key");
        join("chen", Role.MEMBER, 4);
        accept(set(MEMBERS_DECIDE, "on"));

        for (Command command :
                List.of(
                        set(PRICE, "5"),
                        set(MEMBERS_DECIDE, "off"),
                        new SetPolicy(Policy.DEFAULT),
                        new SetAccess(AccessPolicy.DEFAULT))) {
            assertThat(refusal(command)).contains("the members of this pool decide");
        }
        accept(new OpenProposal(proposal("p1", "asha", PRICE, "5"), Optional.empty()));
        accept(new CastVote("p1", "asha", true, OPENED + 1));
        assertThat(refusal(new CloseProposal("p1", OPENED + 2))).contains("is not over");
        accept(new CastVote("p1", "bela", true, OPENED + 3));
        accept(new CloseProposal("p1", OPENED + 4));
        assertThat(outcome("p1")).isEqualTo(Outcome.ADOPTED);
        assertThat(log.state().policy().ledger().completionPriceMicros()).isEqualTo(5);

        accept(new OpenProposal(proposal("p2", "bela", MEMBERS_DECIDE, "off"), Optional.empty()));
        accept(new CastVote("p2", "asha", false, OPENED + 1));
        accept(new CastVote("p2", "chen", false, OPENED + 1));
        accept(new CloseProposal("p2", OPENED + 2));
        assertThat(outcome("p2")).isEqualTo(Outcome.REJECTED);
        assertThat(log.state().assembly().rules().membersDecide()).isTrue();
    }

    @Test
    void onlyMembersAtProposalTimeMayVote() {
        join("asha", Role.MEMBER, 1);
        join("gone", Role.MEMBER, 1);
        join("script", Role.SERVICE, 1);
        assertThat(
                        refusal(
                                new OpenProposal(
                                        proposal("p1", "script", PRICE, "5"), Optional.empty())))
                .contains("only members");
        accept(new OpenProposal(proposal("p1", "asha", PRICE, "5"), Optional.empty()));
        join("late", Role.MEMBER, OPENED);
        accept(new RevokeKey("key-gone", OPENED));
        for (String ineligible : List.of("late", "gone", "script", "nobody")) {
            assertThat(refusal(new CastVote("p1", ineligible, true, OPENED + 1)))
                    .contains("who were members when it was made");
        }
        long closes = proposal("p1", "asha", PRICE, "5").closesAtMillis();
        assertThat(refusal(new CastVote("p1", "asha", true, closes))).contains("is over");
        assertThat(refusal(new CastVote("p9", "asha", true, 1))).contains("no proposal p9");
        accept(new CloseProposal("p1", closes));
        assertThat(outcome("p1")).isEqualTo(Outcome.NO_QUORUM);
    }

    @Test
    void invalidChangesAreRefusedWhenProposedAndWhenApplied() {
        join("asha", Role.MEMBER, 1);
        assertThat(refusal(new OpenProposal(proposal("p1", "asha", PRICE, "-1"), Optional.empty())))
                .contains("lies between 0");
        assertThat(
                        refusal(
                                new OpenProposal(
                                        proposal("p1", "asha", "no.such", "1"), Optional.empty())))
                .contains("no setting 'no.such'");
        accept(set("tiers.gold.tokens_per_day", "7"));
        accept(new OpenProposal(proposal("p1", "asha", "tiers.gold", "none"), Optional.empty()));
        accept(new CastVote("p1", "asha", true, OPENED));
        accept(set("tiers.gold", "none"));
        accept(new CloseProposal("p1", OPENED + 1));
        assertThat(outcome("p1")).isEqualTo(Outcome.IMPOSSIBLE);
    }

    @Test
    void aMemberKeyGrantsAVoteButAServiceKeyDoesNot() {
        accept(new PutAccount(new Account("asha", "asha", Role.MEMBER, AccessPolicy.MEMBER, 1)));
        accept(new AddKey(key("robot", "asha", Role.SERVICE)));
        assertThat(VoteRules.members(log.state())).isEmpty();
        accept(new AddKey(key("own", "asha", Role.MEMBER)));
        assertThat(VoteRules.members(log.state())).containsExactly("asha");
    }

    private static ApiKey key(String name, String account, Role role) {
        String hash = "%064x".formatted(name.hashCode());
        return new ApiKey(
                "key-" + name,
                hash,
                account,
                "",
                1,
                0,
                Optional.of(role),
                "",
                List.of(),
                List.of());
    }

    @Test
    void openProposalsPerAuthorAreLimited() {
        join("asha", Role.MEMBER, 1);
        for (int i = 0; i < ProposalRegistry.MAX_OPEN_PER_AUTHOR; i++) {
            accept(new OpenProposal(proposal("p" + i, "asha", PRICE, "5"), Optional.empty()));
        }
        assertThat(
                        refusal(
                                new OpenProposal(
                                        proposal("more", "asha", PRICE, "5"), Optional.empty())))
                .contains("4 of them by the same member");
    }

    private void join(String name, Role role, long atMillis) {
        accept(new PutAccount(new Account(name, name, role, AccessPolicy.MEMBER, atMillis)));
        String hash = "%064x".formatted(name.hashCode());
        accept(new AddKey(new ApiKey("key-" + name, hash, name, "", atMillis, 0)));
    }

    private static Command set(String name, String value) {
        return new ChangePolicy(List.of(new Setting(name, value)), List.of());
    }

    private Proposal proposal(String id, String author, String name, String value) {
        return new Proposal(
                id,
                author,
                "so that more of us can ask",
                List.of(new Change(name, value)),
                OPENED,
                log.state().assembly().rules(),
                new TreeMap<>(),
                Optional.empty(),
                Motion.POLICY,
                Optional.empty());
    }

    private Outcome outcome(String id) {
        return Objects.requireNonNull(log.state().assembly().proposals().get(id))
                .result()
                .orElseThrow()
                .outcome();
    }

    private void accept(Command command) {
        assertThat(log.propose(command)).as(command.toString()).isEmpty();
    }

    private String refusal(Command command) {
        return log.propose(command).orElseThrow().message();
    }
}
