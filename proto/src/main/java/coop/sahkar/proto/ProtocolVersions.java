package coop.sahkar.proto;

import coop.sahkar.proto.v1.ProtocolVersion;
import java.util.Optional;

/** Checks that two ends of a connection have compatible protocol versions. */
@Internal
public final class ProtocolVersions {
    private ProtocolVersions() {}

    /** The version range that this side announces. */
    public static ProtocolVersion ours() {
        return ProtocolVersion.newBuilder()
                .setSpeaks(Limits.PROTOCOL_VERSION)
                .setUnderstandsFrom(Limits.OLDEST_PROTOCOL_VERSION)
                .build();
    }

    /**
     * Compares a peer's version range with this side's.
     *
     * @param theirs the range that the peer announced
     * @param peerName the peer's name in the error message, for example {@code worker w1}
     * @return the incompatibility and which side to upgrade; empty if they are compatible
     */
    public static Optional<Problem> check(ProtocolVersion theirs, String peerName) {
        return check(theirs, peerName, ours());
    }

    static Optional<Problem> check(ProtocolVersion theirs, String peerName, ProtocolVersion ours) {
        int version = theirs.getSpeaks();
        int minVersion = theirs.getUnderstandsFrom();
        if (version < 1 || minVersion < 1 || minVersion > version) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            peerName
                                    + " does not say which protocol it speaks; is it Sahkar at all?"));
        }
        if (version < ours.getUnderstandsFrom()) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "%s speaks protocol %s, too old for this side, which understands %s to %s; upgrade %s."
                                    .formatted(
                                            peerName,
                                            version,
                                            ours.getUnderstandsFrom(),
                                            ours.getSpeaks(),
                                            peerName)));
        }
        if (minVersion > ours.getSpeaks()) {
            return Optional.of(
                    Problem.of(
                            Problem.Kind.PROTOCOL,
                            "%s understands protocol %s to %s, this side speaks %s; upgrade this side."
                                    .formatted(peerName, minVersion, version, ours.getSpeaks())));
        }
        return Optional.empty();
    }
}
