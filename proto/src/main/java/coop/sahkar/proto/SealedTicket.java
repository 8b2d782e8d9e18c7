package coop.sahkar.proto;

/**
 * A signed ticket. Protobuf encodings are not canonical, so the exact bytes are kept and forwarded.
 *
 * @param ticket the ticket parsed from {@code bytes}
 * @param bytes the signed bytes; do not modify
 * @param signature the Ed25519 signature over {@code bytes}; do not modify
 * @param keyId the id of the signing key
 */
@SuppressWarnings(
        "ArrayRecordComponent") // compared by identity only; a copy per message would be wasteful
@Internal
public record SealedTicket(Ticket ticket, byte[] bytes, byte[] signature, String keyId) {}
