package coop.sahkar.worker.stage;

import com.google.protobuf.ByteString;
import java.security.SecureRandom;
import java.util.Arrays;

/** What a head passes to the tail for one epoch, through middle stages that cannot read it. */
public sealed interface TailSecrets {

    /** The form that a middle stage receives and forwards; it includes the sampling parameters. */
    record Encrypted(ByteString bytes) implements TailSecrets {}

    /**
     * The form at the head and the tail.
     *
     * @param key the AES key of the token ids in this epoch's frames
     * @param prefix the tokens of the positions that stages may have kept from earlier epochs.
     *     Boundary logs replay those under old keys, which a new head or tail never had. Must not
     *     be modified
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    record TokenKey(ByteString key, int[] prefix) implements TailSecrets {
        public static final int KEY_BYTES = 16;

        private static final SecureRandom RANDOM = new SecureRandom();

        /** Creates a random key for a route whose stages may keep the first {@code kept} tokens. */
        public static TokenKey generate(int[] tokens, int kept) {
            byte[] key = new byte[KEY_BYTES];
            RANDOM.nextBytes(key);
            return new TokenKey(
                    ByteString.copyFrom(key), Arrays.copyOf(tokens, Math.min(kept, tokens.length)));
        }
    }
}
