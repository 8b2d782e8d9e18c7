package coop.sahkar.coordinator.gateway;

/** All limits of the gateway. Limits on wire messages are in the proto module's {@code Limits}. */
final class GatewayLimits {
    /** The size of an HTTP request body; a larger one gets status 413. */
    static final int MAX_REQUEST_BYTES = 8 * 1024 * 1024;

    /** The nesting depth of arrays and objects in a request. */
    static final int MAX_JSON_DEPTH = 64;

    /** Characters of one field name in a request. */
    static final int MAX_JSON_NAME_CHARS = 1024;

    /** Characters of one number in a request. */
    static final int MAX_JSON_NUMBER_CHARS = 64;

    /** Bytes of all headers of a request. */
    static final int MAX_HEADER_BYTES = 16 * 1024;

    /** Open connections; further ones are closed on accept. */
    static final int MAX_CONNECTIONS = 10_000;

    /** Requests one HTTP/2 connection may have open. */
    static final int MAX_STREAMS_PER_CONNECTION = 1_000;

    /** A connection with no request, or with incomplete request headers, is closed after this. */
    static final long IDLE_TIMEOUT_MILLIS = 150_000;

    /** A request body must arrive in full within this. */
    static final long BODY_TIMEOUT_MILLIS = 30_000;

    /** How long shutdown waits for clients to read pending output. */
    static final long SHUTDOWN_FLUSH_MILLIS = 1_000;

    /** How long shutdown waits for the HTTP server's threads. */
    static final long CLOSE_TIMEOUT_MILLIS = 250;

    /** The interval between HTTP/2 pings on long-lived connections. */
    static final long HTTP2_PING_MILLIS = 20_000;

    /** Choices per prompt ({@code n}). */
    static final int MAX_CHOICES = 8;

    /** Embedding inputs, rerank documents or prompts per request. */
    static final int MAX_INPUTS = 2048;

    /** Choices or inputs of one request that are computed concurrently. */
    static final int MAX_CONCURRENT_RUNS = 8;

    /** Tool calls in one response when a tool call is required. */
    static final int MAX_TOOL_CALLS = 8;

    /** The length of the route header; a longer one is omitted. */
    static final int MAX_ROUTE_HEADER_CHARS = 4096;

    /** How long a head may take to tokenize a text. */
    static final int TOKENIZE_TIMEOUT_MILLIS = 30_000;

    /** Rules in the grammar generated from a JSON schema. */
    static final int MAX_SCHEMA_RULES = 512;

    /** The nesting depth of a schema, following references. */
    static final int MAX_SCHEMA_DEPTH = 128;

    /** Responses of {@code /v1/responses} stored so that callers can continue from them. */
    static final int MAX_STORED_RESPONSES = 1024;

    /** The size of one stored response, including the conversation before it. */
    static final int MAX_STORED_RESPONSE_BYTES = 256 * 1024;

    /** The total size of all stored responses. */
    static final long MAX_RESPONSE_STORE_BYTES = 16L * 1024 * 1024;

    static final long STORED_RESPONSE_TTL_MILLIS = 30 * 60_000;

    /** Streams held so that their clients can reconnect. */
    static final int MAX_RESUMABLE_STREAMS = 256;

    /** The size of the buffered events of one resumable stream. */
    static final int MAX_STREAM_BUFFER_BYTES = 1024 * 1024;

    /** A resumable stream is cancelled if its client does not reconnect within this. */
    static final long RECONNECT_TIMEOUT_MILLIS = 30_000;

    /** How long a finished stream stays resumable. */
    static final long FINISHED_STREAM_TTL_MILLIS = 60_000;

    /** The size of a non-streaming response. */
    static final int MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

    /** Cached connections to heads. */
    static final int MAX_HEAD_CHANNELS = 256;

    /** The flow control window: bytes of events that a head may send ahead of a slow client. */
    static final int HEAD_WINDOW_BYTES = 64 * 1024;

    /** Bytes of one event from a head. */
    static final int MAX_EVENT_BYTES = 1024 * 1024;

    /** How long connecting to a head may take. */
    static final int HEAD_CONNECT_MILLIS = 5_000;

    /** The interval between keep-alive pings to a head. */
    static final int HEAD_PING_SECONDS = 20;

    /** A head that does not answer a ping within this is unreachable. */
    static final int HEAD_PING_TIMEOUT_SECONDS = 10;

    /** A connection to a head without generations is closed after this. */
    static final int HEAD_IDLE_SECONDS = 300;

    /** Bytes of a gRPC request: the largest manifest and its envelope. */
    static final int MAX_GRPC_MESSAGE_BYTES =
            coop.sahkar.proto.Limits.MAX_MANIFEST_BYTES + 1024 * 1024;

    /** Characters of a caller's own request id. */
    static final int MAX_REQUEST_ID_CHARS = 64;

    /** Finished chats remembered for the prefix cache; each holds a hash and a route. */
    static final int MAX_CACHED_CHATS = 4096;

    /**
     * How long a head keeps a generation running after losing this coordinator. Clients notice the
     * loss immediately and resume through another coordinator within this time.
     */
    static final int ORPHAN_MILLIS = 15_000;

    /** The RPC deadline of a liveness probe; the head's own response timeout is shorter. */
    static final int PROBE_TIMEOUT_MILLIS = 20_000;

    /** The RPC deadline for telling a head to stop a generation. */
    static final int STOP_TIMEOUT_MILLIS = 2_000;

    /** Resume attempts of one client since its last resume point. */
    static final int MAX_RESUME_ATTEMPTS = 1000;

    /** The length of the resume token in an event id. */
    static final int MAX_RESUME_TOKEN_CHARS = 6 * 1024;

    /** The maximum age of an event from which another coordinator resumes a stream. */
    static final long RESUME_TOKEN_TTL_MILLIS = 120_000;

    /** Browsers subscribed to live pool status at the same time. */
    static final int MAX_WATCHERS = 4_000;

    private GatewayLimits() {}
}
