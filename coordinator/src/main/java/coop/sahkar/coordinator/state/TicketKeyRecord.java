package coop.sahkar.coordinator.state;

/**
 * A public key that verifies session tickets.
 *
 * @param keyId identifies the key in tickets
 * @param publicKey Ed25519, as DER-encoded X.509 SubjectPublicKeyInfo
 */
public record TicketKeyRecord(String keyId, Encoded publicKey) {}
