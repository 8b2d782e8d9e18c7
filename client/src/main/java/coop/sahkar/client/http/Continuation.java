package coop.sahkar.client.http;

/** How a provider is told to continue a partial assistant message (assistant prefill). */
public enum Continuation {
    /** Not supported. */
    NONE,
    /** A trailing assistant message is treated as the start of the response. */
    LAST_MESSAGE,
    /**
     * A trailing assistant message with {@code "prefix": true}, as in DeepSeek's beta API and
     * Mistral.
     */
    PREFIX_FLAG,
    /** A trailing assistant message with {@code continue_final_message}, as in vLLM. */
    CONTINUE_FLAG
}
