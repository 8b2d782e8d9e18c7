package coop.sahkar.model.store.piece;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Span;
import java.util.Comparator;
import java.util.regex.Pattern;

/**
 * Identifies a shard.
 *
 * @param modelId {@code name@digest}
 * @param span the shard's blocks
 */
public record ShardKey(String modelId, Span span) implements Comparable<ShardKey> {
    private static final Pattern MODEL_ID =
            Pattern.compile("[A-Za-z0-9._-]{1," + Limits.MAX_MODEL_NAME + "}@[0-9a-f]{64}");
    private static final Comparator<ShardKey> ORDER =
            Comparator.comparing(ShardKey::modelId).thenComparing(ShardKey::span);

    /**
     * Validates the model ID, which is used as a directory name.
     *
     * @throws IllegalArgumentException with a user-facing message, if it is malformed
     */
    public ShardKey {
        requireModelId(modelId);
    }

    public static void requireModelId(String modelId) {
        if (!MODEL_ID.matcher(modelId).matches()) {
            throw new IllegalArgumentException(
                    "\"%s\" is not a model's id; it should read name@ and 64 hex digits"
                            .formatted(modelId));
        }
    }

    /** True if two model IDs are equal, or are versions of one model. */
    public static boolean haveSameName(String modelId, String otherId) {
        return otherId.startsWith(modelId.substring(0, modelId.indexOf('@') + 1));
    }

    @Override
    public int compareTo(ShardKey other) {
        return ORDER.compare(this, other);
    }

    /** Returns a description for users, such as {@code layers 0 to 7 of name}. */
    public String description() {
        String name = modelId.substring(0, modelId.indexOf('@'));
        return "layers %d to %d of %s".formatted(span.first(), span.end() - 1, name);
    }
}
