package coop.sahkar.worker.store;

import coop.sahkar.worker.gguf.Metadata;
import coop.sahkar.worker.gguf.MetadataValue;
import coop.sahkar.worker.head.ChatTemplate;
import java.util.List;
import java.util.OptionalLong;

/** Chat templates as GGUF files carry them. */
public final class ChatTemplates {
    /** What begins each message in the usual template. */
    private static final String MARK = "<|im_start|>";

    private ChatTemplates() {}

    /**
     * The chat template of a model. One that brings none has the usual one if it knows its tokens.
     *
     * @param metadata all key-value pairs of the model's file, or of a shard with its tokenizer
     */
    public static ChatTemplate of(Metadata metadata) {
        return of(metadata, "");
    }

    /**
     * The same.
     *
     * @param instead the template that its publisher gave it; empty if none
     */
    static ChatTemplate of(Metadata metadata, String instead) {
        List<MetadataValue> tokens =
                metadata.sequence("tokenizer.ggml.tokens")
                        .map(MetadataValue.ArrayValue::items)
                        .orElse(List.of());
        String source =
                instead.isEmpty() ? metadata.text("tokenizer.chat_template").orElse("") : instead;
        if (source.isBlank() && !tokens.contains(new MetadataValue.StringValue(MARK))) {
            return ChatTemplate.none();
        }
        return ChatTemplate.of(
                source,
                text(tokens, metadata.whole("tokenizer.ggml.bos_token_id")),
                text(tokens, metadata.whole("tokenizer.ggml.eos_token_id")));
    }

    private static String text(List<MetadataValue> tokens, OptionalLong id) {
        boolean known = id.isPresent() && id.getAsLong() >= 0 && id.getAsLong() < tokens.size();
        return known
                        && tokens.get((int) id.getAsLong())
                                instanceof MetadataValue.StringValue(String text)
                ? text
                : "";
    }
}
