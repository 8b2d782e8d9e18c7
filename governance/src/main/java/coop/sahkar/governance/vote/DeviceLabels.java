package coop.sahkar.governance.vote;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Which of a member's signing keys are derived from a secret instead of being held by a device, and
 * the details of the devices. They are added and removed with ordinary statements, so the record
 * needs no other entries, and every released verifier accepts it.
 *
 * @param recoveryCode the key of the recovery code
 * @param link the key of the latest device link, which can add one device
 * @param linkExpiresAtMillis Unix time; 0 once the link is used
 * @param details by key id; a device from before feature level 20 may have none
 */
public record DeviceLabels(
        Optional<SigningKey> recoveryCode,
        Optional<SigningKey> link,
        long linkExpiresAtMillis,
        SortedMap<String, DeviceDetails> details) {
    public static final DeviceLabels NONE =
            new DeviceLabels(Optional.empty(), Optional.empty(), 0, new TreeMap<>());

    public static final Duration LINK_VALIDITY = Duration.ofMinutes(15);

    /** What holds a signing key. */
    public enum Kind {
        DEVICE,
        RECOVERY_CODE,
        LINK;

        /** The name in the HTTP API and in the log. */
        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }

        /**
         * Parses a label; an empty one means {@link #DEVICE}.
         *
         * @throws IllegalArgumentException if there is no such kind
         */
        public static Kind parse(String label) {
            return switch (label) {
                case "", "device" -> DEVICE;
                case "recovery_code" -> RECOVERY_CODE;
                case "link" -> LINK;
                default ->
                        throw new IllegalArgumentException(
                                "a signing key's kind is device, recovery_code or link");
            };
        }
    }

    public DeviceLabels {
        details = Collections.unmodifiableSortedMap(new TreeMap<>(details));
    }

    public DeviceDetails detailsOf(String deviceId) {
        return details.getOrDefault(deviceId, DeviceDetails.UNKNOWN);
    }

    public DeviceLabels withDetails(String deviceId, DeviceDetails value) {
        SortedMap<String, DeviceDetails> all = new TreeMap<>(details);
        all.put(deviceId, value);
        return new DeviceLabels(recoveryCode, link, linkExpiresAtMillis, all);
    }

    public Kind kindOf(SigningKey key) {
        if (recoveryCode.equals(Optional.of(key))) {
            return Kind.RECOVERY_CODE;
        }
        return link.equals(Optional.of(key)) ? Kind.LINK : Kind.DEVICE;
    }

    /** Whether the link is neither used nor expired. */
    public boolean isLinkValid(long nowMillis) {
        return nowMillis < linkExpiresAtMillis;
    }

    /** Labels a key that was just added. */
    public DeviceLabels add(SigningKey key, Kind kind, long nowMillis) {
        return switch (kind) {
            case DEVICE -> this;
            case RECOVERY_CODE ->
                    new DeviceLabels(Optional.of(key), link, linkExpiresAtMillis, details);
            case LINK ->
                    new DeviceLabels(
                            recoveryCode,
                            Optional.of(key),
                            nowMillis + LINK_VALIDITY.toMillis(),
                            details);
        };
    }

    /** Ends the link's validity. */
    public DeviceLabels expireLink() {
        return new DeviceLabels(recoveryCode, link, 0, details);
    }

    /** Drops the labels of all other keys. */
    public DeviceLabels retain(List<SigningKey> keys) {
        Optional<SigningKey> kept = link.filter(keys::contains);
        SortedMap<String, DeviceDetails> known = new TreeMap<>(details);
        known.keySet().retainAll(keys.stream().map(SigningKey::id).toList());
        return new DeviceLabels(
                recoveryCode.filter(keys::contains),
                kept,
                kept.isPresent() ? linkExpiresAtMillis : 0,
                known);
    }
}
