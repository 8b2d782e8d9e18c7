package coop.sahkar.proto;

import coop.sahkar.proto.v1.GenerateRequest;

/**
 * Which requests depend on where the reasoning ends: their grammar and stop conditions apply only
 * after it. The gateway and the head share these rules.
 */
@Internal
public final class ReasoningPhase {

    private ReasoningPhase() {}

    /** True if the request has a grammar that allows no free text. */
    public static boolean hasStrictGrammar(GenerateRequest request) {
        String grammar = request.getSampling().getGrammar();
        return !grammar.isEmpty() && !CallSyntax.allowsText(grammar);
    }

    /**
     * True if the result can depend on where the reasoning ends. A strict grammar applies from the
     * first token if the request turns reasoning off or continues a message, and for gRPC clients
     * that parse the whole text.
     */
    public static boolean affects(GenerateRequest request) {
        if (!request.hasChat()) {
            return false;
        }
        if (hasStrictGrammar(request)) {
            return request.getReasoningBeforeGrammar()
                    && !request.getChat().getContinuesLast()
                    && !request.getChat()
                            .getTemplateValuesOrDefault("enable_thinking", "")
                            .equals("false");
        }
        return !request.getSampling().getGrammar().isEmpty()
                || request.getStopCount() > 0
                || request.getSampling().getStopTokensCount() > 0;
    }
}
