package coop.sahkar.governance.vote;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * An account's standing in the co-operative, and the keys with which it signs.
 *
 * @param voting whether it belongs to the electorate of new proposals
 * @param devices its signing keys, least recently used first; while there is none, it votes with
 *     its own API keys
 * @param sequence the sequence number of its last statement
 * @param replacement the pending replacement of all its signing keys
 * @param replacedAtEntry the record entry at which its keys were last replaced; 0 if never. The new
 *     key cannot vote on earlier proposals, so a replacement never changes a ballot
 * @param labels which of the keys belong to a recovery code or a device link
 */
public record Member(
        boolean voting,
        List<SigningKey> devices,
        long sequence,
        Optional<Replacement> replacement,
        int replacedAtEntry,
        DeviceLabels labels) {
    /** An account without a vote or a signing key. */
    public static final Member NONE =
            new Member(false, List.of(), 0, Optional.empty(), 0, DeviceLabels.NONE);

    public static final int MAX_DEVICES = 8;

    /**
     * How long a member has to object to a replacement. It is no setting, so no operator can
     * shorten it.
     */
    public static final Duration REPLACEMENT_WAIT = Duration.ofDays(7);

    /**
     * A request to replace lost signing keys.
     *
     * @param entry the index of the request in the record
     * @param apiKeyId the API key that made the request; empty if it is not known
     * @param issuers the other accounts that may know that API key
     * @param approved whether the members have approved the new key
     */
    public record Replacement(
            SigningKey key,
            long effectiveAtMillis,
            int entry,
            String apiKeyId,
            List<String> issuers,
            boolean approved) {
        public Replacement {
            issuers = List.copyOf(issuers);
        }

        /** Creates a request that needs no approval. */
        public Replacement(SigningKey key, long effectiveAtMillis, int entry) {
            this(key, effectiveAtMillis, entry, "", List.of(), false);
        }

        public boolean needsApproval() {
            return !issuers.isEmpty() && !approved;
        }

        public Replacement requiringApproval(List<String> accounts) {
            return new Replacement(key, effectiveAtMillis, entry, apiKeyId, accounts, false);
        }

        public Replacement asApproved() {
            return new Replacement(key, effectiveAtMillis, entry, apiKeyId, issuers, true);
        }
    }

    public Member {
        devices = List.copyOf(devices);
    }

    public Member withVoting(boolean value) {
        return new Member(value, devices, sequence, replacement, replacedAtEntry, labels);
    }

    public Member withDevices(List<SigningKey> keys) {
        return new Member(voting, keys, sequence, replacement, replacedAtEntry, labels);
    }

    public Member withSequence(long value) {
        return new Member(voting, devices, value, replacement, replacedAtEntry, labels);
    }

    public Member withReplacement(Optional<Replacement> value) {
        return new Member(voting, devices, sequence, value, replacedAtEntry, labels);
    }

    public Member withLabels(DeviceLabels value) {
        return new Member(voting, devices, sequence, replacement, replacedAtEntry, value);
    }

    /** Returns a copy whose only key is the given one. */
    public Member replacedBy(SigningKey key, int entry) {
        return new Member(
                voting, List.of(key), sequence, Optional.empty(), entry, DeviceLabels.NONE);
    }

    /** Returns the device that made a signature. */
    public Optional<SigningKey> signer(String text, String signature) {
        return devices.stream().filter(key -> key.verifies(text, signature)).findFirst();
    }
}
