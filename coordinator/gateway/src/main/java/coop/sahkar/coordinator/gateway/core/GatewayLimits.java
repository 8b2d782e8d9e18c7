package coop.sahkar.coordinator.gateway.core;

import coop.sahkar.coordinator.state.rules.Transition;

/** All limits of the gateway. Limits on wire messages are in the proto module's {@code Limits}. */
public final class GatewayLimits {
    /** The heap in units of 512 MiB, for the caches that grow with it. */
    private static final int HEAP_UNITS =
            Math.clamp(Math.round(Runtime.getRuntime().maxMemory() / (512.0 * 1024 * 1024)), 1, 32);

    /** The size of a request that may have images; over HTTP, a larger one gets status 413. */
    public static final int MAX_REQUEST_BYTES = 32 * 1024 * 1024;

    /** The size of any other request to a model. */
    public static final int MAX_TEXT_REQUEST_BYTES = 8 * 1024 * 1024;

    /** The size of a request about accounts, governance or the pool itself. */
    public static final int MAX_ADMIN_REQUEST_BYTES = 256 * 1024;

    /** A body up to this size costs little more to parse than to receive. */
    public static final int SMALL_BODY_BYTES = 8 * 1024;

    /** Larger bodies of one account that are parsed and then refused. */
    public static final int MAX_REFUSED_BYTES_PER_MINUTE = 16 * 1024 * 1024;

    /** Memory that a request may hold without drawing on any budget. */
    public static final int UNMETERED_REQUEST_BYTES = 32 * 1024;

    /** Memory that a request may hold without drawing on the budget for large requests. */
    public static final int SMALL_REQUEST_BYTES = 2 * 1024 * 1024;

    /** Temporary memory for parsing large bodies and decoding images, of all requests together. */
    public static final int MAX_WORKING_BYTES = 160 * 1024 * 1024;

    /** Temporary memory that a request may use without waiting. */
    public static final int SMALL_WORKING_BYTES = 5 * 1024 * 1024;

    /** Pixels of a PNG or GIF file. */
    public static final int MAX_IMAGE_PIXELS = 65_000_000;

    /** Pixels of a JPEG with one scan: a little more than a 200-megapixel phone camera has. */
    public static final int MAX_JPEG_PIXELS = 210_000_000;

    /**
     * Samples of a progressive JPEG, whose decoder holds two bytes for each in native memory: 52
     * megapixels with the usual chroma subsampling, and 26 without.
     */
    public static final int MAX_PROGRESSIVE_JPEG_SAMPLES = 78_000_000;

    /** Pixels of a WebP file, whose decoder may hold the whole image twice. */
    public static final int MAX_WEBP_PIXELS = 16_000_000;

    /** The width or height of an image file. */
    public static final int MAX_IMAGE_SIDE = 32_768;

    /** Scans of a progressive JPEG, each a pass over the whole image; encoders write up to 18. */
    public static final int MAX_JPEG_SCANS = 24;

    /** Pixels of all image files in a request. */
    public static final long MAX_REQUEST_PIXELS = 500_000_000;

    /** The size of a decoded image before it is scaled down; a larger one is subsampled. */
    public static final int MAX_RASTER_BYTES = 64 * 1024 * 1024;

    /** The longer side of an image with low detail. */
    public static final int LOW_DETAIL_SIDE = 512;

    /** The compressed pixels of a request, which must fit one message and a worker's small heap. */
    public static final int MAX_DECODED_IMAGE_BYTES = 24 * 1024 * 1024;

    /** Requests that wait for their images to be decoded. */
    public static final int MAX_DECODING_REQUESTS = 256;

    /** The size of the cache of decoded images. */
    public static final int MAX_IMAGE_CACHE_BYTES = 32 * 1024 * 1024;

    /** How long a decoded image stays cached after its last use. */
    public static final long IMAGE_CACHE_TTL_MILLIS = 15 * 60_000;

    /** JSON tokens of a request. Each takes far more memory than its bytes. */
    static final int MAX_JSON_TOKENS = 4 * 1024 * 1024;

    /** The nesting depth of arrays and objects in a request. */
    static final int MAX_JSON_DEPTH = 64;

    /** Characters of one field name in a request. */
    static final int MAX_JSON_NAME_CHARS = 1024;

    /** Characters of one number in a request. */
    static final int MAX_JSON_NUMBER_CHARS = 64;

    /** Bytes of all headers of a request. */
    public static final int MAX_HEADER_BYTES = 16 * 1024;

    /** A worker's control stream, its relay calls, its tunnels and its repairs. */
    private static final int CONNECTIONS_PER_WORKER = 4;

    /** Open connections of clients and workers; further ones are closed on accept. */
    public static final int MAX_CONNECTIONS =
            10_000 + CONNECTIONS_PER_WORKER * Transition.MAX_WORKERS;

    /** Requests one HTTP/2 connection may have open. */
    public static final int MAX_STREAMS_PER_CONNECTION = 1_000;

    /** A connection with no request, or with incomplete request headers, is closed after this. */
    public static final long IDLE_TIMEOUT_MILLIS = 150_000;

    /** The handshakes of a client that opens many connections share the CPU, and all end late. */
    public static final long HANDSHAKE_MILLIS = 20_000;

    /** A request body must arrive in full within this, plus the time for its size. */
    public static final long BODY_TIMEOUT_MILLIS = 30_000;

    /** A body gets one more millisecond for this many bytes received, which is 1 Mbit/s. */
    public static final int MIN_BODY_BYTES_PER_MILLI = 125;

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

    /** Idle-only generations that may wait for capacity, of all accounts together. */
    public static final int MAX_WAITING_FLEX = 2048;

    /**
     * Idle-only work may take another model's memory once no other generation has run for so long.
     */
    public static final long FLEX_LOAD_DELAY_MILLIS = 60_000;

    /** The conversation in the {@code context} of Ollama's API: about 250,000 tokens. */
    public static final int MAX_OLLAMA_CONTEXT_BYTES = 1024 * 1024;

    /** Tool calls in one response when a tool call is required. */
    public static final int MAX_TOOL_CALLS = 8;

    /** The length of the route header; a longer one is omitted. */
    public static final int MAX_ROUTE_HEADER_CHARS = 4096;

    /** How long a head may take to tokenize a text. */
    public static final int TOKENIZE_TIMEOUT_MILLIS = 30_000;

    /** Rules in the grammar generated from a JSON schema. */
    public static final int MAX_SCHEMA_RULES = 512;

    /** How often a schema's reference is followed anew, after unsupported alternatives. */
    public static final int MAX_REFERENCE_EXPANSIONS = 8;

    /** The nesting depth of a schema, following references. */
    public static final int MAX_SCHEMA_DEPTH = 128;

    /** Responses of {@code /v1/responses} stored so that callers can continue from them. */
    public static final int MAX_STORED_RESPONSES = 1024 * HEAP_UNITS;

    /** The size of one stored response with its conversation: about 500,000 tokens. */
    public static final int MAX_STORED_RESPONSE_BYTES = 2 * 1024 * 1024;

    /** The total size of all stored responses; a message that several of them share counts once. */
    public static final long MAX_RESPONSE_STORE_BYTES = 16L * 1024 * 1024 * HEAP_UNITS;

    /** The image files of all stored responses, which the two limits above do not count. */
    public static final int MAX_STORED_IMAGE_BYTES = 24 * 1024 * 1024;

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

    /**
     * A non-streaming response that takes longer starts with status 200 and whitespace. It is after
     * the default queue timeout, and before the 60 s for which proxies commonly wait.
     */
    public static final int BUFFERED_HEADERS_MILLIS = 45_000;

    /** Cached connections to heads. */
    public static final int MAX_HEAD_CHANNELS = 512 * HEAP_UNITS;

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

    /** Fields of a gRPC request, nested ones included. Each takes far more than its bytes. */
    public static final int MAX_GRPC_FIELDS = 512 * 1024;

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

    /**
     * A generation gives way to waiting requests after this many tokens, and resumes after them.
     */
    public static final int TIME_SLICE_TOKENS = 2048;

    /** How long a guest's response is held for a report, and how long its replay may then take. */
    public static final int REPLAY_MILLIS = 10 * 60 * 1_000;

    private GatewayLimits() {}

    /**
     * How long a request waits for its model to be loaded. With 400 GB on CPUs, a shard's download
     * takes an hour, and the first turn of an agent whose model must give way takes over two.
     */
    public static final long MAX_LOAD_WAIT_MILLIS = 4 * 60 * 60_000;
}
