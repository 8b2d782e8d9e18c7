package coop.sahkar.proto;

import java.util.HexFormat;

/**
 * A pool-wide session id: 128 random bits chosen by the coordinator that signs the ticket.
 *
 * @param high the first 64 bits
 * @param low the last 64 bits
 */
@Internal
public record SessionId(long high, long low) {

    /** 32 hexadecimal digits. */
    @Override
    public String toString() {
        HexFormat hex = HexFormat.of();
        return hex.toHexDigits(high) + hex.toHexDigits(low);
    }
}
