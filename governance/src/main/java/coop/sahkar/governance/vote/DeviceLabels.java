package coop.sahkar.governance.vote;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * Which of a member's signing keys are derived from a secret instead of being held by a device.
 * They are added and removed with ordinary statements, so the record needs no other entries, and
 * every released verifier accepts it.
 *
 * @param recoveryCode the key of the recovery code
 * @param link the key of the latest device link, which can add one device
 * @param linkExpiresAtMillis Unix time; 0 once the link is used
 */
public record DeviceLabels(
        Optional<SigningKey> recoveryCode, Optional<SigningKey> link, long linkExpiresAtMillis) {
    public static final DeviceLabels NONE = new DeviceLabels(Optional.empty(), Optional.empty(), 0);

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
            case RECOVERY_CODE -> new DeviceLabels(Optional.of(key), link, linkExpiresAtMillis);
            case LINK ->
                    new DeviceLabels(
                            recoveryCode, Optional.of(key), nowMillis + LINK_VALIDITY.toMillis());
        };
    }

    /** Ends the link's validity. */
    public DeviceLabels expireLink() {
        return new DeviceLabels(recoveryCode, link, 0);
    }

    /** Drops the labels of all other keys. */
    public DeviceLabels retain(List<SigningKey> keys) {
        Optional<SigningKey> kept = link.filter(keys::contains);
        return new DeviceLabels(
                recoveryCode.filter(keys::contains),
                kept,
                kept.isPresent() ? linkExpiresAtMillis : 0);
    }
}
