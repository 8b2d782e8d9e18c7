package coop.sahkar.client.http;

/** Size limits for everything that is read from an HTTP provider. */
final class ResponseLimits {
    /** Maximum size of one line of a stream. */
    static final int MAX_LINE_BYTES = 1 << 20;

    /** Maximum size of one server-sent event, which may span several lines. */
    static final int MAX_EVENT_CHARS = 1 << 20;

    /** Maximum size of a whole stream. */
    static final long MAX_STREAM_BYTES = 256L << 20;

    /** Maximum size of a non-streamed response or a model list. */
    static final int MAX_BODY_BYTES = 16 << 20;

    /** An error body is read only up to this size. */
    static final int MAX_ERROR_BYTES = 64 << 10;

    /** Maximum length of provider text quoted in a failure message. */
    static final int MAX_QUOTED_CHARS = 300;

    /** Maximum number of events buffered for the consumer. */
    static final int MAX_QUEUED_EVENTS = 64;

    /** Maximum number of tool calls in one response. */
    static final int MAX_TOOL_CALLS = 128;

    private ResponseLimits() {}
}
