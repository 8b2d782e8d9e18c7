package coop.sahkar.model.store.disk;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.proto.Span;
import java.util.Comparator;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Identifies a file in the store.
 *
 * @param modelId the model as {@code name@digest}; also the directory name
 * @param fileName the file name in that directory
 */
public record StoredKey(String modelId, String fileName) implements Comparable<StoredKey> {
    private static final Pattern SHARD_FILE_NAME =
            Pattern.compile("blocks-(\\d{1,5})-(\\d{1,5})\\.gguf");
    private static final String CHECK_PREFIX = "check-";
    private static final Comparator<StoredKey> ORDER =
            Comparator.comparing(StoredKey::modelId).thenComparing(StoredKey::fileName);

    public StoredKey {
        ShardKey.requireModelId(modelId);
    }

    public static StoredKey shard(String modelId, Span span) {
        return new StoredKey(modelId, "blocks-%d-%d.gguf".formatted(span.first(), span.end()));
    }

    /** Returns the shard that this file holds; empty if it is not a shard file. */
    Optional<ShardKey> shard() {
        Matcher matcher = SHARD_FILE_NAME.matcher(fileName);
        if (!matcher.matches()) {
            return Optional.empty();
        }
        Span span =
                new Span(Integer.parseInt(matcher.group(1)), Integer.parseInt(matcher.group(2)));
        return Optional.of(new ShardKey(modelId, span));
    }

    /** A shard that serves only to check results. It evicts only its like, and is evicted first. */
    public static StoredKey forCheck(String modelId, Span span) {
        return new StoredKey(modelId, CHECK_PREFIX + shard(modelId, span).fileName());
    }

    /** Returns the layers that this file holds for checks; empty if it is another kind of file. */
    Optional<ShardKey> checkShard() {
        return fileName.startsWith(CHECK_PREFIX)
                ? new StoredKey(modelId, fileName.substring(CHECK_PREFIX.length())).shard()
                : Optional.empty();
    }

    public static StoredKey keyValues(String modelId) {
        return new StoredKey(modelId, "key-values.bin");
    }

    public static StoredKey projector(String modelId) {
        return new StoredKey(modelId, "mmproj.gguf");
    }

    @Override
    public int compareTo(StoredKey other) {
        return ORDER.compare(this, other);
    }
}
