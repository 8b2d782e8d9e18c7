package coop.sahkar.coordinator.gateway.prefix;

import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.PrefixIndexEntry;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.LongStream;

/**
 * A fingerprint of a request, which tells how long a prefix it has in common with another request
 * of its account. Workers share cached positions between sessions whose tickets have the same cache
 * scope, so an agent's system prompt, or the history of a regenerated response, is computed once.
 *
 * <p>It consists of keyed hashes of prefixes whose lengths grow geometrically: about 70 for 100,000
 * tokens. Tools and messages are hashed separately, since templates differ in which comes first.
 * Immutable.
 */
public final class SharedPrefix {
    /** Requests with this many leading bytes in common may share cached positions. */
    static final int SHORT_BYTES = 128;

    /** With this many in common, it is worth routing a request to the workers that cache them. */
    static final int LONG_BYTES = 1024;

    /** Each hashed prefix is longer than the one before by at most this fraction. */
    private static final int GROWTH_DIVISOR = 8;

    private static final int SCOPE_BYTES = 16;

    private final String cacheScope;
    private final long[] toolHashes;
    private final long[] textHashes;
    private final long settingsHash;
    private final int bytes;

    private SharedPrefix(
            String cacheScope, long[] toolHashes, long[] textHashes, long settingsHash, int bytes) {
        this.cacheScope = cacheScope;
        this.toolHashes = toolHashes;
        this.textHashes = textHashes;
        this.settingsHash = settingsHash;
        this.bytes = bytes;
    }

    /** A remote caller without an API key shares nothing: its address may be a whole office. */
    public static SharedPrefix of(HmacSecret key, Caller caller, GenerateRequest request) {
        ByteString tools = tools(request.getChat());
        ByteString text = text(request);
        ByteString all = tools.concat(text);
        String scope = UUID.randomUUID().toString();
        if (!caller.authenticated() && !caller.local()) {
            return new SharedPrefix(scope, new long[0], new long[0], 0, all.size());
        }
        if (all.size() >= SHORT_BYTES) {
            HashChain opening = chain(key, "opening", caller, request);
            opening.update(all.substring(0, SHORT_BYTES).asReadOnlyByteBuffer());
            scope = HexFormat.of().formatHex(opening.nextHash().array(), 0, SCOPE_BYTES);
        }
        HashChain settings = chain(key, "settings", caller, request);
        settings.updateWithLength(
                new TreeMap<>(request.getChat().getTemplateValuesMap()).toString());
        settings.update(tools.asReadOnlyByteBuffer());
        return new SharedPrefix(
                scope,
                prefixHashes(chain(key, "tools", caller, request), tools),
                prefixHashes(chain(key, "text", caller, request), text),
                settings.nextHash().getLong(),
                all.size());
    }

    /**
     * The owner tag for the ticket, unless the request takes that of a session with which it shares
     * a prefix. It is a keyed hash of the account and the first bytes, or random if there are too
     * few, so that workers learn neither the account nor its unrelated requests.
     */
    String cacheScope() {
        return cacheScope;
    }

    /** Returns the fingerprint of a session that was saved, or that another coordinator served. */
    static SharedPrefix fromWire(PrefixIndexEntry entry) {
        return new SharedPrefix(
                entry.getRoute().getAccount(),
                Longs.toArray(entry.getToolHashesList()),
                Longs.toArray(entry.getTextHashesList()),
                entry.getSettingsHash(),
                entry.getBytes());
    }

    PrefixIndexEntry.Builder toWire() {
        return PrefixIndexEntry.newBuilder()
                .addAllToolHashes(Longs.asList(toolHashes))
                .addAllTextHashes(Longs.asList(textHashes))
                .setSettingsHash(settingsHash);
    }

    /** The size of the request's tools and text. */
    int bytes() {
        return bytes;
    }

    /** False if the request can have nothing in common with another. */
    boolean isShareable() {
        return toolHashes.length + textHashes.length > 0;
    }

    /** Returns how many leading bytes of tools and of text the requests share, rounded down. */
    int commonBytes(SharedPrefix other) {
        return commonBytes(toolHashes, other.toolHashes)
                + commonBytes(textHashes, other.textHashes);
    }

    /** False if tools or template variables differ, which may change the prompt's first tokens. */
    boolean hasSameSettings(SharedPrefix other) {
        return settingsHash == other.settingsHash;
    }

    private static int commonBytes(long[] one, long[] other) {
        int mismatch = Arrays.mismatch(one, other);
        int length = 0;
        for (int i = mismatch < 0 ? one.length : mismatch; i > 0; i--) {
            length = nextLength(length);
        }
        return length;
    }

    private static int nextLength(int length) {
        return length + Math.max(SHORT_BYTES, length / GROWTH_DIVISOR);
    }

    private static long[] prefixHashes(HashChain chain, ByteString text) {
        LongStream.Builder hashes = LongStream.builder();
        for (int start = 0; nextLength(start) <= text.size(); start = nextLength(start)) {
            chain.update(text.substring(start, nextLength(start)).asReadOnlyByteBuffer());
            hashes.add(chain.nextHash().getLong());
        }
        return hashes.build().toArray();
    }

    private static HashChain chain(
            HmacSecret key, String purpose, Caller caller, GenerateRequest request) {
        HashChain chain = new HashChain(key);
        chain.updateWithLength(purpose);
        chain.updateWithLength(caller.cacheOwner());
        chain.updateWithLength(request.getModel());
        return chain;
    }

    private static ByteString tools(Chat chat) {
        return ByteString.copyFrom(chat.getToolsList().stream().map(SharedPrefix::tool).toList());
    }

    private static ByteString tool(ChatTool tool) {
        return tool.getNameBytes()
                .concat(tool.getDescriptionBytes())
                .concat(tool.getParametersBytes());
    }

    private static ByteString text(GenerateRequest request) {
        if (!request.hasChat()) {
            return request.hasTokens()
                    ? ByteString.copyFromUtf8(request.getTokens().getTokensList().toString())
                    : request.getPromptBytes();
        }
        List<ByteString> parts = new ArrayList<>();
        for (ChatMessage message : request.getChat().getMessagesList()) {
            parts.add(message.getRoleBytes());
            parts.add(message.getContentBytes());
            for (ChatCall call : message.getCallsList()) {
                parts.add(call.getNameBytes());
                parts.add(call.getArgumentsBytes());
            }
        }
        return ByteString.copyFrom(parts);
    }
}
