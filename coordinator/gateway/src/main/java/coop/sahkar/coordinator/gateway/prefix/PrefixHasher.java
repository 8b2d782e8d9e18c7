package coop.sahkar.coordinator.gateway.prefix;

import coop.sahkar.coordinator.common.HmacSecret;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.Started;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Hashes a request and its output into a chain by which a later continuation is recognized. The
 * account and model come first, and each hash covers everything before it. The hashes use a key
 * that only coordinators have, so they do not reveal the text, and only those can test a guess.
 * Output is hashed as it streams. Confined to one thread.
 */
public sealed interface PrefixHasher permits ChatPrefixHasher, PromptPrefixHasher {
    /**
     * Hashes a request.
     *
     * @param account the request's account; sessions are never shared across accounts
     */
    static PrefixHasher of(HmacSecret key, String account, GenerateRequest request) {
        HashChain chain = new HashChain(key);
        chain.updateWithLength(request.hasChat() ? "chat" : "prompt");
        chain.updateWithLength(account);
        chain.updateWithLength(request.getModel());
        return request.hasChat()
                ? ChatPrefixHasher.of(chain, request.getChat())
                : PromptPrefixHasher.of(
                        chain,
                        request.hasTokens()
                                ? request.getTokens().getTokensList().toString()
                                : request.getPrompt());
    }

    /** Called when generation starts and the model's tool call syntax is known. */
    void onStarted(Started started);

    /** Hashes more generated text. */
    void appendOutput(String text);

    /**
     * Ends the output and returns the hash that a continuation will look up; null if the text is
     * too short.
     */
    @Nullable ByteBuffer finish();

    /** Returns the hashes of the request's prefixes that may be cached, longest first. */
    List<ByteBuffer> prefixHashes();
}
