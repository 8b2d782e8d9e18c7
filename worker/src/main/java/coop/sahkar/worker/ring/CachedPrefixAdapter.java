package coop.sahkar.worker.ring;

import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.v1.OpenSession;
import coop.sahkar.proto.v1.SharedBeginning;
import coop.sahkar.worker.stage.CachedPrefix;
import coop.sahkar.worker.stage.GenerationProfile;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.ImageTile;
import coop.sahkar.worker.stage.SharedPrefix;

/** Converts the {@link OpenSession} fields that describe what a stage has cached and will hold. */
final class CachedPrefixAdapter {
    private CachedPrefixAdapter() {}

    static void write(CachedPrefix cached, OpenSession.Builder wire) {
        wire.setKeep(cached.positions())
                .setTurn(cached.turn())
                .setPriorTurn(cached.priorTurn())
                .setPriorKeep(cached.priorPositions());
        SharedPrefix sharedPrefix = cached.sharedPrefix();
        if (sharedPrefix != null) {
            wire.getBeginningBuilder()
                    .setSessionHigh(sharedPrefix.session().high())
                    .setSessionLow(sharedPrefix.session().low())
                    .setEpoch(sharedPrefix.epoch())
                    .setPositions(sharedPrefix.positions());
        }
    }

    /** Reads the fields, clamping positions to the ticket's limit. */
    static CachedPrefix read(OpenSession wire, Ticket ticket) {
        return new CachedPrefix(
                Math.max(1, wire.getTurn()),
                clampPositions(wire.getKeep(), ticket),
                Math.max(0, wire.getPriorTurn()),
                clampPositions(wire.getPriorKeep(), ticket),
                wire.hasBeginning() ? sharedPrefix(wire.getBeginning(), ticket) : null);
    }

    static void write(GenerationProfile profile, OpenSession.Builder wire) {
        wire.setTokens(profile.tokens())
                .setCacheMillis(profile.cacheMillis())
                .setBackground(profile.background())
                .setWantsMtpDrafts(profile.wantsMtp())
                .addAllCheckpoints(profile.checkpoints());
        for (ImageSpan span : profile.images().spans()) {
            wire.addImagesBuilder()
                    .setFirst(span.first())
                    .setRows(span.tile().rows())
                    .setColumns(span.tile().columns())
                    .setNonCausal(!span.tile().causal());
        }
    }

    /** Reads the fields, clamping them to their limits. */
    static GenerationProfile readProfile(OpenSession wire, Ticket ticket) throws LinkViolation {
        return new GenerationProfile(
                clampPositions(wire.getTokens(), ticket),
                Math.max(0, wire.getCacheMillis()),
                wire.getBackground(),
                wire.getCheckpointsList().stream()
                        .limit(GenerationProfile.MAX_CHECKPOINTS)
                        .sorted()
                        .toList(),
                readImages(wire),
                wire.getWantsMtpDrafts(),
                false);
    }

    private static ImageSpans readImages(OpenSession wire) throws LinkViolation {
        try {
            return new ImageSpans(
                    wire.getImagesList().stream()
                            .map(span ->
                                    new ImageSpan(
                                            span.getFirst(),
                                            new ImageTile(
                                                    span.getRows(),
                                                    span.getColumns(),
                                                    !span.getNonCausal())))
                            .toList());
        } catch (IllegalArgumentException e) {
            throw new LinkViolation("invalid image rows: " + e.getMessage());
        }
    }

    private static SharedPrefix sharedPrefix(SharedBeginning wire, Ticket ticket) {
        return new SharedPrefix(
                new SessionId(wire.getSessionHigh(), wire.getSessionLow()),
                wire.getEpoch(),
                clampPositions(wire.getPositions(), ticket));
    }

    private static int clampPositions(int unsigned, Ticket ticket) {
        return Math.clamp(Integer.toUnsignedLong(unsigned), 0, ticket.maxPositions());
    }
}
