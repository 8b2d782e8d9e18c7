package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;

/**
 * Identifies the start of a request, to match requests of the same account that start alike. An
 * agent's system prompt is then computed once, because workers share cached positions between
 * sessions whose tickets have the same cache scope.
 *
 * @param cacheScope the owner tag for tickets: a keyed hash of the account and the first bytes. It
 *     is random for a short request, or for a caller without an API key, whose address a whole
 *     office may share. Workers learn neither the account nor its unrelated requests
 * @param hashes keyed hashes of prefixes, longest first; empty if nothing is shared
 */
public record SharedPrefix(String cacheScope, List<ByteBuffer> hashes) {
    /** Requests with this many leading bytes in common may share cached positions. */
    static final int SHORT_BYTES = 128;

    /** With this many in common, it is worth routing a request to the workers that cache them. */
    static final int LONG_BYTES = 1024;

    private static final int SCOPE_BYTES = 16;

    public SharedPrefix {
        hashes = List.copyOf(hashes);
    }

    public static SharedPrefix of(HmacSecret key, Caller caller, GenerateRequest request) {
        byte[] text = leadingText(request).getBytes(StandardCharsets.UTF_8);
        if (!caller.authenticated() || text.length < SHORT_BYTES) {
            return new SharedPrefix(UUID.randomUUID().toString(), List.of());
        }
        HashChain chain = new HashChain(key);
        chain.updateWithLength("opening");
        chain.updateWithLength(caller.cacheOwner());
        chain.updateWithLength(request.getModel());
        chain.update(text, 0, SHORT_BYTES);
        List<ByteBuffer> hashes = new ArrayList<>(List.of(chain.nextHash()));
        String cacheScope = HexFormat.of().formatHex(hashes.getFirst().array(), 0, SCOPE_BYTES);
        if (text.length >= LONG_BYTES) {
            chain.update(text, SHORT_BYTES, LONG_BYTES - SHORT_BYTES);
            hashes.addFirst(chain.nextHash());
        }
        return new SharedPrefix(cacheScope, hashes);
    }

    /** Returns the request's leading characters, at least as many as are hashed. */
    private static String leadingText(GenerateRequest request) {
        if (!request.hasChat()) {
            return truncate(
                    request.hasTokens()
                            ? request.getTokens().getTokensList().toString()
                            : request.getPrompt());
        }
        StringBuilder text = new StringBuilder();
        for (ChatTool tool : request.getChat().getToolsList()) {
            text.append(tool.getName()).append(truncate(tool.getDescription()));
        }
        for (ChatMessage message : request.getChat().getMessagesList()) {
            if (text.length() >= LONG_BYTES) {
                break;
            }
            text.append(message.getRole()).append(truncate(message.getContent()));
        }
        return truncate(text.toString());
    }

    private static String truncate(String text) {
        return text.substring(0, Math.min(text.length(), LONG_BYTES));
    }
}
