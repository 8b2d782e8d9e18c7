package coop.sahkar.base.datafolder;

import java.nio.charset.StandardCharsets;
import java.util.UUID;

/** The Raft group of pools that have not generated their own id. Usable without Ratis. */
public final class DefaultGroup {
    public static final UUID ID =
            UUID.nameUUIDFromBytes("sahkar pool".getBytes(StandardCharsets.US_ASCII));

    private DefaultGroup() {}
}
