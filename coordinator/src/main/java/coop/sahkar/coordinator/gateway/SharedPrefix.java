package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.HmacSecret;
import coop.sahkar.coordinator.accounts.Caller;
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
 * How a request begins, by which others of its account that begin alike are known. What an agent
 * says first in every chat is computed once: workers let sessions whose tickets bear the same mark
 * begin with one another's positions.
 *
 * @param mark what tickets say of whom the session is for. A keyed hash of account and first words;
 *     of a short request, or a caller without a key, whose address may be a whole office's, nothing
 *     but a random word. So a worker learns neither who that is nor what else is theirs
 * @param hashes keyed hashes of beginnings, the longest first; empty where none is shared
 */
record SharedPrefix(String mark, List<ByteBuffer> hashes) {
    /** Requests that have so many bytes in common may share what is computed of them. */
    static final int SHORT_BYTES = 128;

    /** With so many in common, a request is worth being led where these are computed already. */
    static final int LONG_BYTES = 1024;

    private static final int MARK_BYTES = 16;

    SharedPrefix {
        hashes = List.copyOf(hashes);
    }

    static SharedPrefix of(HmacSecret key, Caller caller, GenerateRequest request) {
        byte[] said = said(request).getBytes(StandardCharsets.UTF_8);
        if (!caller.keyed() || said.length < SHORT_BYTES) {
            return new SharedPrefix(UUID.randomUUID().toString(), List.of());
        }
        HashChain chain = new HashChain(key);
        chain.sayWhole("opening");
        chain.sayWhole(caller.account());
        chain.sayWhole(request.getModel());
        chain.say(said, 0, SHORT_BYTES);
        List<ByteBuffer> hashes = new ArrayList<>(List.of(chain.link()));
        String mark = HexFormat.of().formatHex(hashes.getFirst().array(), 0, MARK_BYTES);
        if (said.length >= LONG_BYTES) {
            chain.say(said, SHORT_BYTES, LONG_BYTES - SHORT_BYTES);
            hashes.addFirst(chain.link());
        }
        return new SharedPrefix(mark, hashes);
    }

    /** The first characters, at least as many as count. */
    private static String said(GenerateRequest request) {
        if (!request.hasChat()) {
            return start(
                    request.hasTokens()
                            ? request.getTokens().getTokensList().toString()
                            : request.getPrompt());
        }
        StringBuilder said = new StringBuilder();
        for (ChatTool tool : request.getChat().getToolsList()) {
            said.append(tool.getName()).append(start(tool.getDescription()));
        }
        for (ChatMessage message : request.getChat().getMessagesList()) {
            if (said.length() >= LONG_BYTES) {
                break;
            }
            said.append(message.getRole()).append(start(message.getContent()));
        }
        return start(said.toString());
    }

    private static String start(String text) {
        return text.substring(0, Math.min(text.length(), LONG_BYTES));
    }
}
