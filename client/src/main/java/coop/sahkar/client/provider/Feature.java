package coop.sahkar.client.provider;

/** A model capability. A request is not sent to a provider that lacks a feature it needs. */
public enum Feature {
    /** Chat completions. */
    CHAT,
    /** Raw text completions. */
    PROMPT,
    /** Tool calling. */
    TOOLS,
    /** Images in messages. */
    VISION,
    /** JSON mode: the response is any JSON object. */
    JSON_OBJECT,
    /** Structured outputs: the response conforms to a JSON schema. */
    JSON_SCHEMA,
    /** Assistant prefill: continuing a conversation's trailing, partial assistant message. */
    CONTINUATION
}
