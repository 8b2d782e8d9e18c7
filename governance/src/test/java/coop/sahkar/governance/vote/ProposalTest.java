package coop.sahkar.governance.vote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.governance.vote.Proposal.Outcome;
import coop.sahkar.governance.vote.Proposal.Result;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ProposalTest {
    private static final VotingRules HALF = new VotingRules(true, 10, 50, 50);
    private static final long CLOSES = 1_000 + 10 * 60_000;

    @Test
    void moreThanHalfOfTheVotesAdopt() {
        assertThat(outcome(HALF, 10, 3, 2)).isEqualTo(Outcome.ADOPTED);
        assertThat(outcome(HALF, 10, 3, 3)).isEqualTo(Outcome.REJECTED);
        assertThat(outcome(HALF, 10, 0, 5)).isEqualTo(Outcome.REJECTED);
    }

    @Test
    void tooFewVotesDecideNothing() {
        assertThat(outcome(HALF, 10, 4, 0)).isEqualTo(Outcome.NO_QUORUM);
        assertThat(outcome(HALF, 10, 0, 0)).isEqualTo(Outcome.NO_QUORUM);
        assertThat(outcome(new VotingRules(true, 10, 0, 50), 10, 0, 0))
                .isEqualTo(Outcome.NO_QUORUM);
        assertThat(outcome(new VotingRules(true, 10, 0, 50), 10, 1, 0)).isEqualTo(Outcome.ADOPTED);
    }

    @Test
    void aTwoThirdsThresholdIsEnforced() {
        VotingRules twoThirds = new VotingRules(true, 10, 0, 66);
        assertThat(outcome(twoThirds, 9, 5, 4)).isEqualTo(Outcome.REJECTED);
        assertThat(outcome(twoThirds, 9, 6, 3)).isEqualTo(Outcome.ADOPTED);
    }

    @Test
    void votesOfFormerMembersDoNotCount() {
        Proposal proposal = votes(HALF, 2, 1).withVote("left", true).withVote("gone", false);
        assertThat(proposal.tally(members(4), CLOSES))
                .contains(new Result(Outcome.ADOPTED, 2, 1, 4, CLOSES, 0));
    }

    @Test
    void aChangedVoteCountsOnce() {
        Proposal proposal = votes(HALF, 1, 0).withVote("m0", false);
        assertThat(proposal.tally(members(1), 5_000))
                .contains(new Result(Outcome.REJECTED, 0, 1, 1, 5_000, 0));
    }

    /** Votes cast after an early decision could not have changed it. */
    @Test
    void anEarlyDecisionMatchesTheFinalTally() {
        Random random = new Random(1);
        int early = 0;
        for (int i = 0; i < 20_000; i++) {
            VotingRules rules =
                    new VotingRules(true, 10, random.nextInt(101), 50 + random.nextInt(50));
            int all = 1 + random.nextInt(12);
            int yes = random.nextInt(all + 1);
            int no = random.nextInt(all - yes + 1);
            Proposal proposal = votes(rules, yes, no);
            Optional<Result> now = proposal.tally(members(all), CLOSES - 1);
            if (now.isPresent()) {
                early++;
                for (int voter = yes + no; voter < all; voter++) {
                    proposal = proposal.withVote("m" + voter, random.nextBoolean());
                }
                assertThat(proposal.tally(members(all), CLOSES).orElseThrow().outcome())
                        .isEqualTo(now.get().outcome());
            }
        }
        assertThat(early).isGreaterThan(1_000);
    }

    @Test
    void keepsAllOpenProposalsAndOnlyTheNewestDecidedOnes() {
        ProposalRegistry registry = ProposalRegistry.EMPTY;
        for (int i = 0; i < ProposalRegistry.MAX_DECIDED + 5; i++) {
            Proposal open = proposal("p%04d".formatted(i), HALF, i);
            registry = registry.with(i == 1 ? open : open.withResult(result()));
        }
        assertThat(registry.proposals())
                .hasSize(ProposalRegistry.MAX_DECIDED + 1)
                .containsKeys("p0001", "p0204")
                .doesNotContainKeys("p0000", "p0004");
        assertThat(registry.openProposals()).extracting(Proposal::id).containsExactly("p0001");
    }

    @Test
    void invalidRulesAreRejected() {
        assertThatThrownBy(() -> new VotingRules(true, 0, 20, 50))
                .hasMessageContaining("open_minutes is 0");
        assertThatThrownBy(() -> new VotingRules(true, 1, 20, 49))
                .hasMessageContaining("approval_percent is 49 but must lie between 50 and 99");
    }

    private static Outcome outcome(VotingRules rules, int members, int yes, int no) {
        return votes(rules, yes, no).tally(members(members), CLOSES).orElseThrow().outcome();
    }

    private static Proposal votes(VotingRules rules, int yes, int no) {
        Proposal proposal = proposal("p1", rules, 1_000);
        for (int i = 0; i < yes + no; i++) {
            proposal = proposal.withVote("m" + i, i < yes);
        }
        return proposal;
    }

    private static Proposal proposal(String id, VotingRules rules, long atMillis) {
        return new Proposal(
                id,
                "m0",
                "cheaper answers",
                List.of(new Change("ledger.answer_price_micros", "5")),
                atMillis,
                rules,
                new TreeMap<>(),
                Optional.empty(),
                Motion.POLICY,
                Optional.empty());
    }

    private static Result result() {
        return new Result(Outcome.REJECTED, 0, 1, 1, 1, 0);
    }

    private static SortedSet<String> members(int count) {
        return new TreeSet<>(IntStream.range(0, count).mapToObj(i -> "m" + i).toList());
    }
}
