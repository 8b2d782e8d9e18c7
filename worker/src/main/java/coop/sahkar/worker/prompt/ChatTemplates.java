package coop.sahkar.worker.prompt;

import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataValue;
import java.util.List;
import java.util.OptionalLong;

/** Reads chat templates from GGUF metadata. */
public final class ChatTemplates {
    /** The token that starts each message in ChatML, the default template. */
    private static final String CHATML_START = "<|im_start|>";

    private ChatTemplates() {}

    /**
     * Returns a model's chat template. A model without one gets ChatML if it has the ChatML tokens.
     *
     * @param metadata all key-value pairs of the model file, or of a shard that includes the
     *     tokenizer
     */
    public static ChatTemplate of(Metadata metadata) {
        return of(metadata, "");
    }

    /**
     * Returns a model's chat template, or the publisher's override.
     *
     * @param override the template supplied by the publisher; empty if none
     */
    public static ChatTemplate of(Metadata metadata, String override) {
        List<MetadataValue> tokens =
                metadata.array("tokenizer.ggml.tokens")
                        .map(MetadataValue.ArrayValue::items)
                        .orElse(List.of());
        String source =
                override.isEmpty() ? metadata.text("tokenizer.chat_template").orElse("") : override;
        if (source.isBlank() && !tokens.contains(new MetadataValue.StringValue(CHATML_START))) {
            return ChatTemplate.none();
        }
        return ChatTemplate.of(
                source,
                tokenText(tokens, metadata.integer("tokenizer.ggml.bos_token_id")),
                tokenText(tokens, metadata.integer("tokenizer.ggml.eos_token_id")));
    }

    private static String tokenText(List<MetadataValue> tokens, OptionalLong id) {
        boolean known = id.isPresent() && id.getAsLong() >= 0 && id.getAsLong() < tokens.size();
        return known
                        && tokens.get((int) id.getAsLong())
                                instanceof MetadataValue.StringValue(String text)
                ? text
                : "";
    }
}
