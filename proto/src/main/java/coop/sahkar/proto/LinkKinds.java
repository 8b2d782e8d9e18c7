package coop.sahkar.proto;

import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.Locale;

/** Names the kinds of links between workers. */
@Internal
public final class LinkKinds {
    private LinkKinds() {}

    /** The name in JSON and in messages, for example {@code hole_punch}. */
    public static String name(LinkKind kind) {
        return kind == LinkKind.LINK_KIND_UNSPECIFIED || kind == LinkKind.UNRECOGNIZED
                ? "direct"
                : kind.name().replace("LINK_KIND_", "").toLowerCase(Locale.ROOT);
    }

    public static boolean areAllDirect(WorkerStatus worker) {
        List<PeerLatency> links =
                worker.getLatenciesList().stream().filter(link -> link.getMicros() > 0).toList();
        // A link to an advertised endpoint says nothing about the opposite direction.
        return links.stream().noneMatch(link -> link.getKind() == LinkKind.LINK_KIND_RELAYED)
                && links.stream()
                        .anyMatch(link -> link.getKind() != LinkKind.LINK_KIND_UNSPECIFIED);
    }
}
