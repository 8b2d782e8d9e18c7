package coop.sahkar.governance.vote;

import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The open and recently decided proposals. Immutable.
 *
 * @param rules the voting rules for new proposals
 * @param proposals by id, including decided ones
 */
public record ProposalRegistry(VotingRules rules, SortedMap<String, Proposal> proposals) {
    /** Proposals that may be open at once. */
    public static final int MAX_OPEN = 32;

    public static final int MAX_OPEN_PER_AUTHOR = 4;

    /** The number of decided proposals that are retained. */
    public static final int MAX_DECIDED = 200;

    public static final ProposalRegistry EMPTY =
            new ProposalRegistry(VotingRules.DEFAULT, new TreeMap<>());

    public ProposalRegistry {
        proposals = Collections.unmodifiableSortedMap(new TreeMap<>(proposals));
    }

    /** Returns a copy with other voting rules. */
    public ProposalRegistry with(VotingRules other) {
        return new ProposalRegistry(other, proposals);
    }

    /**
     * Returns a copy with the proposal added or replaced, evicting the oldest decided ones over the
     * limit.
     */
    public ProposalRegistry with(Proposal proposal) {
        SortedMap<String, Proposal> updated = new TreeMap<>(proposals);
        updated.put(proposal.id(), proposal);
        List<Proposal> decided =
                updated.values().stream()
                        .filter(p -> !p.isOpen())
                        .sorted(
                                Comparator.comparingLong(Proposal::openedAtMillis)
                                        .thenComparing(Proposal::id))
                        .toList();
        decided.stream()
                .limit(Math.max(0, decided.size() - MAX_DECIDED))
                .forEach(old -> updated.remove(old.id()));
        return new ProposalRegistry(rules, updated);
    }

    /** The open proposals, oldest first. */
    public List<Proposal> openProposals() {
        return proposals.values().stream()
                .filter(Proposal::isOpen)
                .sorted(
                        Comparator.comparingLong(Proposal::openedAtMillis)
                                .thenComparing(Proposal::id))
                .toList();
    }
}
