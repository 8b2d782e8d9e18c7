package coop.sahkar.proto;

/**
 * All limits on data that crosses the wire. Every receiver checks them, and rejects an oversized
 * message with an error before allocating memory for it.
 */
@Internal
public final class Limits {
    /** Blocks of one model. The deepest published models have fewer than 200. */
    public static final int MAX_BLOCKS = 1024;

    /** Characters of the reason for a proposal or for an operator's action. */
    public static final int MAX_REASON_CHARS = 500;

    /** Days for which an invitation is valid, unless its creator chooses others. */
    public static final int DEFAULT_INVITATION_DAYS = 7;

    public static final int MAX_INVITATION_DAYS = 90;

    /** Stages of one route. */
    public static final int MAX_STAGES = 128;

    /** Positions one frame may carry; a prefill chunk is cut to fit. */
    public static final int MAX_FRAME_POSITIONS = 512;

    /** Floats of one hidden state (the model's width). */
    public static final int MAX_WIDTH = 65_536;

    /** Query heads of one block. */
    public static final int MAX_ATTENTION_HEADS = 65_536;

    /** Bytes of hidden states in one frame. */
    public static final int MAX_FRAME_BYTES = 32 * 1024 * 1024;

    /** Bytes of one gRPC message between nodes: the largest frame and its envelope. */
    public static final int MAX_MESSAGE_BYTES = MAX_FRAME_BYTES + 1024 * 1024;

    /**
     * Bytes of the layers that a worker keeps on disk for checks; a larger split unit is never
     * checked.
     */
    public static final long MAX_CHECK_BYTES = 8L << 30;

    /** Positions of one session. */
    public static final int MAX_POSITIONS = 1 << 20;

    /** Characters of a model's name (the part before {@code @}). */
    public static final int MAX_MODEL_NAME = 96;

    /** Characters of a worker's id. */
    public static final int MAX_WORKER_ID = 64;

    /** Peers whose latency a worker measures for one coordinator. */
    public static final int MAX_MEASURED_PEERS = 32;

    /** Characters of an endpoint, {@code host:port} or a URL. */
    public static final int MAX_ENDPOINT = 2048;

    /** Tensors of one model. */
    public static final int MAX_TENSORS = 65_536;

    /** Bytes of a model's manifest with its metadata (vocabularies are the bulk of it). */
    public static final int MAX_MANIFEST_BYTES = 64 * 1024 * 1024;

    /** Bytes of tensor data in one message of a fetch. */
    public static final int MAX_TENSOR_CHUNK_BYTES = 1024 * 1024;

    /** Bytes of a prompt or of all the messages of a chat, as UTF-8. */
    public static final int MAX_PROMPT_BYTES = 4 * 1024 * 1024;

    /** UTF-8 bytes of the text in a tokenize request. */
    public static final int MAX_TOKENIZE_BYTES = 1024 * 1024;

    /** Bytes of a tokenize response, which needs several per token. */
    public static final int MAX_TOKENIZED_BYTES = 16 * 1024 * 1024;

    /** Messages of one chat. */
    public static final int MAX_CHAT_MESSAGES = 4096;

    /** Tools that one request may offer. Agents with many MCP servers send a few hundred. */
    public static final int MAX_TOOLS = 2048;

    /** Characters of a tool name; agents concatenate plugin, server and tool names. */
    public static final int MAX_TOOL_NAME = 256;

    /**
     * The regular expression for a tool name; MCP servers use dots, slashes and colons. No digit
     * may follow a colon, since Kimi's format appends the call's index that way.
     */
    public static final String TOOL_NAME =
            "(?:[A-Za-z0-9_./-]|:(?=[A-Za-z_:])){1," + MAX_TOOL_NAME + "}";

    /** UTF-8 bytes of all tool definitions in one request. */
    public static final int MAX_TOOLS_BYTES = 2 * 1024 * 1024;

    /** Tool calls in one message. */
    public static final int MAX_CALLS = 128;

    /** Stop strings of one request. */
    public static final int MAX_STOPS = 256;

    /** Characters of one stop string. */
    public static final int MAX_STOP_CHARS = 256;

    /** Entries of a logit bias. */
    public static final int MAX_LOGIT_BIAS = 1024;

    /** Characters of a text in a logit bias, or of a DRY sequence breaker. */
    public static final int MAX_SAMPLER_TEXT_CHARS = 256;

    /** Characters of a reasoning budget's message, or of one of its tags. */
    public static final int MAX_REASONING_BUDGET_TEXT_CHARS = 1024;

    /** End tags of a reasoning budget. */
    public static final int MAX_REASONING_END_TAGS = 16;

    /** DRY sequence breakers of one request. */
    public static final int MAX_DRY_BREAKERS = 128;

    /** Tokens of a repetition that DRY counts; a longer one gets the same penalty. */
    public static final int MAX_DRY_REPEAT_TOKENS = 1024;

    /** The maximum {@code top_logprobs}: alternative tokens reported with each sampled token. */
    public static final int MAX_TOP_CHANCES = 20;

    /** Characters of a caller's grammar, or of the grammar of one schema. */
    public static final int MAX_GRAMMAR_CHARS = 64 * 1024;

    /** Rules of such a grammar. */
    public static final int MAX_GRAMMAR_RULES = 1024;

    /** Characters of the grammar of all tools in a request. */
    public static final int MAX_TOOLS_GRAMMAR_CHARS = 1024 * 1024;

    /** Rules of that grammar; a tool takes about two for each parameter. */
    public static final int MAX_TOOLS_GRAMMAR_RULES = 16 * 1024;

    /** The sum of all repetition counts in a grammar. */
    public static final int MAX_GRAMMAR_TOTAL_REPEATS = 4 * 1024 * 1024;

    /** The nesting depth of groups in a grammar rule. */
    public static final int MAX_GRAMMAR_DEPTH = 16;

    /** The largest repetition count in a grammar. */
    public static final int MAX_GRAMMAR_REPEATS = 256;

    /** Bytes of a signed session ticket. */
    public static final int MAX_TICKET_BYTES = 64 * 1024;

    /** Bytes of one chunk of a relayed connection. */
    public static final int MAX_RELAY_CHUNK_BYTES = 64 * 1024;

    /** Characters of an error's message. */
    public static final int MAX_ERROR_CHARS = 2000;

    /**
     * Draft tokens in one frame. Longer drafts are rarely accepted in full, yet each token costs
     * the same.
     */
    public static final int MAX_DRAFTS = 31;

    /** Rows of a draft tree in one frame. */
    public static final int MAX_DRAFT_FRAME_ROWS = 64;

    /** Addresses of its own that a worker offers for a direct link. */
    public static final int MAX_LAN_ADDRESSES = 8;

    /** This release's protocol version; raised when an older peer would misread a message. */
    public static final int PROTOCOL_VERSION = 3;

    /** Shards assigned to one worker. A worker rejects a larger assignment as a whole. */
    public static final int MAX_ASSIGNED_SHARDS = 256;

    /** Shards on disk that a worker reports; it typically has a handful. */
    public static final int MAX_HELD_SHARDS = 1024;

    /** The most architectures that a coordinator keeps of those that a worker announces. */
    public static final int MAX_ARCHITECTURES = 512;

    /** The oldest supported protocol version. Version 2 tails do not support draft tokens. */
    public static final int OLDEST_PROTOCOL_VERSION = 3;

    /** The most accounts that a key, request or ticket may list in {@code served_by}. */
    public static final int MAX_SERVED_BY = 32;

    /** Texts in one {@code TextBatch}. */
    public static final int MAX_BATCH_TEXTS = 32;

    /** Images in one chat. */
    public static final int MAX_IMAGES = 100;

    /** Pixels of an image that a head receives; the coordinator scales a larger one down. */
    public static final int MAX_DECODED_IMAGE_PIXELS = 2048 * 1024;

    /** Rows that one image becomes, for models that choose the number by its size. */
    public static final int MAX_IMAGE_ROWS = 1024;

    /** Rows of an image that attend to each other, and so must be computed in one batch. */
    public static final int MAX_NON_CAUSAL_IMAGE_ROWS = 512;

    /** What a head's memory plan allows for image rows that are encoded but not yet computed. */
    public static final long ENCODED_IMAGE_BYTES = 128L << 20;

    /**
     * A machine's display name: one line of up to 40 characters, without bidirectional overrides.
     */
    public static final String MACHINE_NAME =
            "[^\\x00-\\x1F\\x7F-\\x9F\\u2028-\\u202E\\u2066-\\u2069]{0,40}";

    private Limits() {}
}
