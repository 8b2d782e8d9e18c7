package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.common.HmacSecret;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import javax.crypto.Mac;

/** A chain of keyed hashes, each covering all input before it. Confined to one thread. */
final class HashChain {
    private final Mac mac;

    HashChain(HmacSecret key) {
        this.mac = key.newMac();
    }

    void update(byte[] bytes, int from, int count) {
        mac.update(bytes, from, count);
    }

    void update(ByteBuffer bytes) {
        mac.update(bytes);
    }

    void update(String text) {
        mac.update(text.getBytes(StandardCharsets.UTF_8));
    }

    /** Adds a length-prefixed text, so that field boundaries are unambiguous. */
    void updateWithLength(String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        mac.update(ByteBuffer.allocate(Integer.BYTES).putInt(bytes.length).flip());
        mac.update(bytes);
    }

    /** Returns the hash of all input so far, and chains it into the next hash. */
    ByteBuffer nextHash() {
        byte[] hash = mac.doFinal();
        mac.update(hash);
        return ByteBuffer.wrap(hash);
    }
}
