package coop.sahkar.coordinator.gateway.core;

/** All limits of the gateway. Limits on wire messages are in the proto module's {@code Limits}. */
public final class GatewayLimits {
    /** The size of an HTTP request body; a larger one gets status 413. */
    public static final int MAX_REQUEST_BYTES = 8 * 1024 * 1024;

    /** The nesting depth of arrays and objects in a request. */
    static final int MAX_JSON_DEPTH = 64;

    /** Characters of one field name in a request. */
    static final int MAX_JSON_NAME_CHARS = 1024;

    /** Characters of one number in a request. */
    static final int MAX_JSON_NUMBER_CHARS = 64;

    /** Bytes of all headers of a request. */
    public static final int MAX_HEADER_BYTES = 16 * 1024;

    /** Open connections; further ones are closed on accept. */
    public static final int MAX_CONNECTIONS = 10_000;

    /** Requests one HTTP/2 connection may have open. */
    public static final int MAX_STREAMS_PER_CONNECTION = 1_000;

    /** A connection with no request, or with incomplete request headers, is closed after this. */
    public static final long IDLE_TIMEOUT_MILLIS = 150_000;

    /** A request body must arrive in full within this. */
    public static final long BODY_TIMEOUT_MILLIS = 30_000;

    /** How long shutdown waits for clients to read pending output. */
    public static final long SHUTDOWN_FLUSH_MILLIS = 1_000;

    /** How long shutdown waits for the HTTP server's threads. */
    public static final long CLOSE_TIMEOUT_MILLIS = 250;

    /** The interval between HTTP/2 pings on long-lived connections. */
    public static final long HTTP2_PING_MILLIS = 20_000;

    /** Choices per prompt ({@code n}). */
    public static final int MAX_CHOICES = 8;

    /** Embedding inputs, rerank documents or prompts per request. */
    public static final int MAX_INPUTS = 2048;

    /** Choices or inputs of one request that are computed concurrently. */
    public static final int MAX_CONCURRENT_RUNS = 8;

    /** Embedding and rerank runs of one account in progress, whatever its tier. */
    public static final int MAX_RUNNING_EMBEDDINGS = 16;

    /** Embedding and rerank runs that may wait in one account's queue. */
    public static final int MAX_WAITING_EMBEDDINGS = 1024;

    /** Runs that may wait in the queues of all accounts together. */
    public static final int MAX_WAITING_IN_ACCOUNT_QUEUES = 8192;

    /** Tool calls in one response when a tool call is required. */
    public static final int MAX_TOOL_CALLS = 8;

    /** The length of the route header; a longer one is omitted. */
    public static final int MAX_ROUTE_HEADER_CHARS = 4096;

    /** How long a head may take to tokenize a text. */
    public static final int TOKENIZE_TIMEOUT_MILLIS = 30_000;

    /** Rules in the grammar generated from a JSON schema. */
    public static final int MAX_SCHEMA_RULES = 512;

    /** The nesting depth of a schema, following references. */
    public static final int MAX_SCHEMA_DEPTH = 128;

    /** Responses of {@code /v1/responses} stored so that callers can continue from them. */
    public static final int MAX_STORED_RESPONSES = 1024;

    /** The size of one stored response, including the conversation before it. */
    public static final int MAX_STORED_RESPONSE_BYTES = 256 * 1024;

    /** The total size of all stored responses. */
    public static final long MAX_RESPONSE_STORE_BYTES = 16L * 1024 * 1024;

    public static final long STORED_RESPONSE_TTL_MILLIS = 30 * 60_000;

    /** Streams held so that their clients can reconnect. */
    public static final int MAX_RESUMABLE_STREAMS = 256;

    /** The size of the buffered events of one resumable stream. */
    public static final int MAX_STREAM_BUFFER_BYTES = 1024 * 1024;

    /** A resumable stream is cancelled if its client does not reconnect within this. */
    public static final long RECONNECT_TIMEOUT_MILLIS = 30_000;

    /** How long a finished stream stays resumable. */
    public static final long FINISHED_STREAM_TTL_MILLIS = 60_000;

    /** The size of a non-streaming response. */
    public static final int MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

    /** Cached connections to heads. */
    public static final int MAX_HEAD_CHANNELS = 256;

    /** The flow control window: bytes of events that a head may send ahead of a slow client. */
    public static final int HEAD_WINDOW_BYTES = 64 * 1024;

    /** Bytes of one event from a head. */
    public static final int MAX_EVENT_BYTES = 1024 * 1024;

    /** How long connecting to a head may take. */
    public static final int HEAD_CONNECT_MILLIS = 5_000;

    /** The interval between keep-alive pings to a head. */
    public static final int HEAD_PING_SECONDS = 20;

    /** A head that does not answer a ping within this is unreachable. */
    public static final int HEAD_PING_TIMEOUT_SECONDS = 10;

    /** A connection to a head without generations is closed after this. */
    public static final int HEAD_IDLE_SECONDS = 300;

    /** Bytes of a gRPC request: the largest manifest and its envelope. */
    public static final int MAX_GRPC_MESSAGE_BYTES =
            coop.sahkar.proto.Limits.MAX_MANIFEST_BYTES + 1024 * 1024;

    /** Characters of a caller's own request id. */
    public static final int MAX_REQUEST_ID_CHARS = 64;

    /** Finished chats remembered for the prefix cache; each holds a hash and a route. */
    public static final int MAX_CACHED_CHATS = 4096;

    /**
     * How long a head keeps a generation running after losing this coordinator. Clients notice the
     * loss immediately and resume through another coordinator within this time.
     */
    public static final int ORPHAN_MILLIS = 15_000;

    /** The RPC deadline of a liveness probe; the head's own response timeout is shorter. */
    public static final int PROBE_TIMEOUT_MILLIS = 20_000;

    /** The RPC deadline for telling a head to stop a generation. */
    public static final int STOP_TIMEOUT_MILLIS = 2_000;

    /** Resume attempts of one client since its last resume point. */
    public static final int MAX_RESUME_ATTEMPTS = 1000;

    /** The length of the resume token in an event id. */
    public static final int MAX_RESUME_TOKEN_CHARS = 6 * 1024;

    /** The maximum age of an event from which another coordinator resumes a stream. */
    public static final long RESUME_TOKEN_TTL_MILLIS = 120_000;

    /** Browsers subscribed to live pool status at the same time. */
    public static final int MAX_WATCHERS = 4_000;

    private GatewayLimits() {}

    /** How long a request waits for its model to load, which may include a download. */
    public static final long MAX_LOAD_WAIT_MILLIS = 30 * 60_000;
}
