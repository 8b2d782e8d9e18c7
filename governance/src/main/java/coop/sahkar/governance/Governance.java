package coop.sahkar.governance;

import coop.sahkar.governance.ledger.Posting;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.Member;
import java.util.Collections;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * The public record, and the state that the members' decisions depend on. Immutable.
 *
 * @param record empty until the pool reaches the feature level that has one
 * @param members by account id: accounts that have or had a vote or a signing key
 * @param adoptedSettings for each setting whose value a vote chose, that proposal's id
 * @param approvedModels for each adopted model that is not published yet, its proposal's id, by the
 *     proposal's subject
 * @param posted the ledger totals that the record has reached, and the time of its last posting;
 *     from feature level 25, that of the first usage after it, if that was on a later day
 */
public record Governance(
        MerkleLog record,
        SortedMap<String, Member> members,
        SortedMap<String, String> adoptedSettings,
        SortedMap<String, String> approvedModels,
        Posting posted) {

    public static final Governance EMPTY =
            new Governance(
                    MerkleLog.EMPTY,
                    new TreeMap<>(),
                    new TreeMap<>(),
                    new TreeMap<>(),
                    new Posting("", 0, 0, new TreeMap<>(), new TreeMap<>()));

    public Governance {
        members = Collections.unmodifiableSortedMap(members);
        adoptedSettings = Collections.unmodifiableSortedMap(adoptedSettings);
        approvedModels = Collections.unmodifiableSortedMap(approvedModels);
    }

    public boolean hasRecord() {
        return record.size() > 0;
    }

    /**
     * The id that statements name: the hash of the record's first entry. Empty without a record.
     */
    public String poolId() {
        return hasRecord() ? record.leafHash(0) : "";
    }

    public Member member(String accountId) {
        return members.getOrDefault(accountId, Member.NONE);
    }

    /** The ids of the accounts that have a vote. */
    public SortedSet<String> voters() {
        return members.keySet().stream()
                .filter(id -> member(id).voting())
                .collect(Collectors.toCollection(TreeSet::new));
    }

    public Governance withRecord(MerkleLog next) {
        return new Governance(next, members, adoptedSettings, approvedModels, posted);
    }

    public Governance withMembers(SortedMap<String, Member> next) {
        return new Governance(record, next, adoptedSettings, approvedModels, posted);
    }

    public Governance withMember(String accountId, Member member) {
        SortedMap<String, Member> next = new TreeMap<>(members);
        next.put(accountId, member);
        return withMembers(next);
    }

    public Governance withAdoptedSettings(SortedMap<String, String> next) {
        return new Governance(record, members, next, approvedModels, posted);
    }

    public Governance withApprovedModels(SortedMap<String, String> next) {
        return new Governance(record, members, adoptedSettings, next, posted);
    }

    public Governance withPosted(Posting next) {
        return new Governance(record, members, adoptedSettings, approvedModels, next);
    }
}
