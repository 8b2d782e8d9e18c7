package coop.sahkar.proto;

import coop.sahkar.proto.grammar.Grammar;
import coop.sahkar.proto.v1.ChatTool;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** The limits that workers without {@link Capability#EXTENDED_LIMITS} enforce. Never raise them. */
@Internal
public final class BaseLimits {
    private static final int MAX_TOOLS = 128;
    private static final int MAX_TOOLS_BYTES = 256 * 1024;
    private static final int MAX_STOPS = 64;

    private BaseLimits() {}

    /** Returns the parameters of a request that exceed these limits. */
    public static List<String> exceededBy(GenerateRequest request) {
        List<String> parameters = new ArrayList<>();
        List<ChatTool> tools = request.getChat().getToolsList();
        if (!tools.isEmpty()
                && !(allowTools(tools) && allowToolGrammar(request.getSampling().getGrammar()))) {
            parameters.add("tools");
        }
        if (request.getStopCount() > MAX_STOPS) {
            parameters.add("stop");
        }
        return parameters;
    }

    private static boolean allowTools(List<ChatTool> tools) {
        return tools.size() <= MAX_TOOLS
                && tools.stream().mapToLong(ChatTool::getSerializedSize).sum() <= MAX_TOOLS_BYTES
                && tools.stream().noneMatch(tool -> tool.getName().contains(":"));
    }

    /** True if a grammar is within these limits after any head has added its call syntax. */
    public static boolean allowToolGrammar(String grammar) {
        return Arrays.stream(CallSyntax.values())
                .allMatch(syntax -> Grammar.fault(syntax.complete(grammar)).isEmpty());
    }
}
