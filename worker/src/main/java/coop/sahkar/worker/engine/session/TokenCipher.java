package coop.sahkar.worker.engine.session;

import coop.sahkar.worker.stage.StageMessage.Frame;
import coop.sahkar.worker.stage.TailSecrets.TokenKey;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.util.function.IntBinaryOperator;
import javax.crypto.Cipher;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;

/**
 * Encrypts the token ids that leave a head, and decrypts those that reach the tail. Confined to the
 * engine's thread.
 *
 * <p>Each position has its own secret permutation of the vocabulary: a Feistel network over AES,
 * applied again until the result is a valid id (cycle walking). Middle stages therefore handle
 * encrypted ids like plain ones. They log and replay them, and can still tell whether two drafts
 * for one position are equal, which is all that they use ids for.
 */
public final class TokenCipher {
    /** Changes nothing: for middle stages, and for routes without a tail key. */
    static final TokenCipher NONE = new TokenCipher(null, new int[0], 0);

    private static final int ROUNDS = 10;
    private static final int BLOCK_BYTES = 16;

    private final @Nullable Cipher aes;
    private final int[] prefix;
    private final int vocabularySize;
    private final int lowBits;
    private final int highBits;
    private final ByteBuffer input = ByteBuffer.allocate(BLOCK_BYTES);
    private final ByteBuffer output = ByteBuffer.allocate(BLOCK_BYTES);

    private TokenCipher(@Nullable Cipher aes, int[] prefix, int vocabularySize) {
        this.aes = aes;
        this.prefix = prefix;
        this.vocabularySize = vocabularySize;
        int bits = Integer.SIZE - Integer.numberOfLeadingZeros(Math.max(3, vocabularySize - 1));
        this.lowBits = bits / 2;
        this.highBits = bits - lowBits;
    }

    @SuppressWarnings(
            "InsecureCryptoUsage") // single blocks, as the Feistel network's round function
    static TokenCipher of(TokenKey key, int vocabularySize) {
        try {
            Cipher aes = Cipher.getInstance("AES/ECB/NoPadding");
            aes.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key.key().toByteArray(), "AES"));
            return new TokenCipher(aes, key.prefix(), vocabularySize);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM lacks AES", e);
        }
    }

    /** Returns a frame as the next stage may see it. */
    public Frame encrypt(Frame frame) {
        return map(frame, this::encrypt);
    }

    int encrypt(int token, int position) {
        return permute(token, position, false);
    }

    /** Returns a received frame with its real token ids. */
    public Frame decrypt(Frame frame) {
        return map(frame, this::decrypt);
    }

    int decrypt(int token, int position) {
        return position >= 0 && position < prefix.length
                ? prefix[position]
                : permute(token, position, true);
    }

    private Frame map(Frame frame, IntBinaryOperator function) {
        if (aes == null) {
            return frame;
        }
        int first = frame.firstPosition();
        return new Frame(
                frame.session(),
                frame.epoch(),
                first,
                map(frame.tokens(), first, function),
                frame.wantToken(),
                frame.codec(),
                frame.hidden(),
                frame.computedMicros(),
                frame.drafts(),
                map(frame.acceptedDrafts(), first - frame.acceptedDrafts().length, function),
                frame.chunkEnd());
    }

    private static int[] map(int[] tokens, int firstPosition, IntBinaryOperator function) {
        int[] mapped = new int[tokens.length];
        for (int i = 0; i < tokens.length; i++) {
            mapped[i] = function.applyAsInt(tokens[i], firstPosition + i);
        }
        return mapped;
    }

    /**
     * Leaves an invalid id to the frame's validation. A valid one's cycle returns to it, so the
     * loop ends.
     */
    private int permute(int token, int position, boolean inverse) {
        if (aes == null || token < 0 || token >= vocabularySize) {
            return token;
        }
        int value = token;
        do {
            int low = value & ((1 << lowBits) - 1);
            int high = value >>> lowBits;
            for (int i = 0; i < ROUNDS; i++) {
                int round = inverse ? ROUNDS - 1 - i : i;
                if (round % 2 == 0) {
                    low ^= roundFunction(aes, position, round, high, lowBits);
                } else {
                    high ^= roundFunction(aes, position, round, low, highBits);
                }
            }
            value = (high << lowBits) | low;
        } while (value >= vocabularySize);
        return value;
    }

    private int roundFunction(Cipher cipher, int position, int round, int half, int bits) {
        input.clear().putInt(position).putInt(round).putInt(half);
        try {
            cipher.update(input.array(), 0, BLOCK_BYTES, output.array());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("AES rejected a full block", e);
        }
        return output.getInt(0) >>> (Integer.SIZE - bits);
    }
}
