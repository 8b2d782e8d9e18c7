package coop.sahkar.proto;

import coop.sahkar.proto.v1.LinkKind;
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
}
