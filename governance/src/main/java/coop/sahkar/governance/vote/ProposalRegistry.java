package coop.sahkar.governance.vote;

import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * What members vote on, and what they decided lately. Immutable.
 *
 * @param rules of the next proposal
 * @param proposals by id, the decided ones among them
 */
public record ProposalRegistry(VotingRules rules, SortedMap<String, Proposal> proposals) {
    /** Proposals that may be open at once. */
    public static final int MOST_OPEN = 32;

    /** Of one author. */
    public static final int MOST_OPEN_OF_ONE = 4;

    /** Decided proposals that are remembered. */
    public static final int MOST_DECIDED = 200;

    /** Nobody has proposed anything. */
    public static final ProposalRegistry EMPTY =
            new ProposalRegistry(VotingRules.DEFAULT, new TreeMap<>());

    public ProposalRegistry {
        proposals = Collections.unmodifiableSortedMap(new TreeMap<>(proposals));
    }

    /** The same with other rules. */
    public ProposalRegistry with(VotingRules other) {
        return new ProposalRegistry(other, proposals);
    }

    /** The same with a proposal more, or changed; of the decided ones the oldest give way. */
    public ProposalRegistry with(Proposal proposal) {
        SortedMap<String, Proposal> more = new TreeMap<>(proposals);
        more.put(proposal.id(), proposal);
        List<Proposal> decided =
                more.values().stream()
                        .filter(one -> !one.open())
                        .sorted(
                                Comparator.comparingLong(Proposal::openedAtMillis)
                                        .thenComparing(Proposal::id))
                        .toList();
        decided.stream()
                .limit(Math.max(0, decided.size() - MOST_DECIDED))
                .forEach(old -> more.remove(old.id()));
        return new ProposalRegistry(rules, more);
    }

    /** What members vote on now, oldest first. */
    public List<Proposal> open() {
        return proposals.values().stream()
                .filter(Proposal::open)
                .sorted(
                        Comparator.comparingLong(Proposal::openedAtMillis)
                                .thenComparing(Proposal::id))
                .toList();
    }
}
