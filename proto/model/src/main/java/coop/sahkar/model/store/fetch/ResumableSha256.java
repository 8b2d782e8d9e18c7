package coop.sahkar.model.store.fetch;

import static java.lang.Integer.rotateRight;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.function.DoubleUnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * SHA-256 (FIPS 180-4) with a state that can be saved, which {@code MessageDigest} does not allow.
 * It is slower than the JDK's, but faster than a home's downlink.
 */
final class ResumableSha256 {
    private static final int BLOCK_BYTES = 64;
    private static final int ROUNDS = 64;
    private static final int WORDS = 8;
    private static final int[] ROUND_CONSTANTS = fractions(ROUNDS, StrictMath::cbrt);

    private final int[] hash = fractions(WORDS, StrictMath::sqrt);
    private final int[] schedule = new int[ROUNDS];
    private final ByteBuffer block = ByteBuffer.allocate(BLOCK_BYTES);
    private long length;

    /** Returns the first 32 bits of the fractional parts of the roots of the first primes. */
    private static int[] fractions(int count, DoubleUnaryOperator root) {
        return IntStream.iterate(2, n -> n + 1)
                .filter(n -> IntStream.range(2, n).noneMatch(divisor -> n % divisor == 0))
                .limit(count)
                .map(prime -> (int) (long) (root.applyAsDouble(prime) * 0x1p32))
                .toArray();
    }

    /** Restores the result of {@link #state}. */
    static ResumableSha256 of(String state) {
        ResumableSha256 digest = new ResumableSha256();
        ByteBuffer saved = ByteBuffer.wrap(HexFormat.of().parseHex(state));
        digest.length = saved.getLong();
        Arrays.setAll(digest.hash, _ -> saved.getInt());
        digest.block.put(saved);
        return digest;
    }

    String state() {
        return HexFormat.of().toHexDigits(length)
                + hashHex()
                + HexFormat.of().formatHex(block.array(), 0, block.position());
    }

    /** The number of bytes so far. */
    long length() {
        return length;
    }

    /** Consumes the buffer. */
    void update(ByteBuffer bytes) {
        length += bytes.remaining();
        while (bytes.hasRemaining()) {
            int count = Math.min(block.remaining(), bytes.remaining());
            bytes.get(block.array(), block.position(), count);
            if (!block.position(block.position() + count).hasRemaining()) {
                compress();
                block.clear();
            }
        }
    }

    /** Returns the digest of the bytes so far, in hex. */
    String hex() {
        int paddingBytes = Math.floorMod(-length - 1 - Long.BYTES, BLOCK_BYTES) + 1;
        ByteBuffer padding = ByteBuffer.allocate(paddingBytes + Long.BYTES);
        ResumableSha256 copy = of(state());
        copy.update(padding.put(0, (byte) 0x80).putLong(paddingBytes, length * Byte.SIZE));
        return copy.hashHex();
    }

    private String hashHex() {
        return Arrays.stream(hash)
                .mapToObj(HexFormat.of()::toHexDigits)
                .collect(Collectors.joining());
    }

    private void compress() {
        int[] w = schedule;
        for (int i = 0; i < 16; i++) {
            w[i] = block.getInt(i * Integer.BYTES);
        }
        for (int i = 16; i < ROUNDS; i++) {
            int s0 = rotateRight(w[i - 15], 7) ^ rotateRight(w[i - 15], 18) ^ (w[i - 15] >>> 3);
            int s1 = rotateRight(w[i - 2], 17) ^ rotateRight(w[i - 2], 19) ^ (w[i - 2] >>> 10);
            w[i] = w[i - 16] + s0 + w[i - 7] + s1;
        }
        int a = hash[0];
        int b = hash[1];
        int c = hash[2];
        int d = hash[3];
        int e = hash[4];
        int f = hash[5];
        int g = hash[6];
        int h = hash[7];
        for (int i = 0; i < ROUNDS; i++) {
            int s1 = rotateRight(e, 6) ^ rotateRight(e, 11) ^ rotateRight(e, 25);
            int t1 = h + s1 + (g ^ (e & (f ^ g))) + ROUND_CONSTANTS[i] + w[i];
            int s0 = rotateRight(a, 2) ^ rotateRight(a, 13) ^ rotateRight(a, 22);
            int t2 = s0 + ((a & b) | (c & (a | b)));
            h = g;
            g = f;
            f = e;
            e = d + t1;
            d = c;
            c = b;
            b = a;
            a = t1 + t2;
        }
        hash[0] += a;
        hash[1] += b;
        hash[2] += c;
        hash[3] += d;
        hash[4] += e;
        hash[5] += f;
        hash[6] += g;
        hash[7] += h;
    }
}
