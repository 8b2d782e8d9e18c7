package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.ReasoningPhase;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.worker.stage.Sampling;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Tells the tail how a request's reasoning ends: at its budget, and before its grammar. */
public final class ReasoningLimits {
    /** The first tag of a tool call, such as {@code <tool_call>} or {@code [TOOL_CALLS]}. */
    private static final Pattern FIRST_TAG = Pattern.compile("\\s*(\\[\\w+]|[^>]+>)");

    /** Models that write calls like this, such as Qwen 3.5, put the end tag on its own line. */
    private static final String LINE_BASED_CALL = "<tool_call>\n<function=";

    private ReasoningLimits() {}

    /** Returns the limit; empty if the tail has no use for one or the model has no tags. */
    public static Optional<Sampling.ReasoningLimit> of(
            GenerateRequest request, int[] prompt, ChatTemplate template, Vocabulary vocabulary) {
        boolean limited = ReasoningBudgets.mayApply(request);
        ReasoningBudget budget = request.getReasoningBudget();
        Optional<ReasoningTags> tags =
                ReasoningTags.of(template, vocabulary).filter(_ -> request.hasChat());
        boolean strict = ReasoningPhase.hasStrictGrammar(request);
        String grammar = request.getSampling().getGrammar();
        Optional<Sampling.DeferredGrammar> deferred =
                tags.filter(found ->
                                strict
                                        ? allowsReasoning(request, found)
                                                && !found.isClosed(prompt, vocabulary)
                                        : !grammar.isEmpty() && ReasoningPhase.affects(request))
                        .map(found -> deferredGrammar(found, vocabulary));
        if (!limited && deferred.isEmpty()) {
            return Optional.empty();
        }
        boolean callEndsBlock = request.getChat().getToolsCount() > 0 && !strict;
        Optional<ReasoningTags.Block> delimiters =
                request.hasChat()
                        ? tags.map(found -> forChat(found, callEndsBlock, template))
                        : Optional.of(
                                new ReasoningTags.Block(
                                        budget.getStartTag(), budget.getEndTagsList()));
        return delimiters.map(block ->
                new Sampling.ReasoningLimit(
                        limited ? budget.getTokens() : Limits.MAX_POSITIONS,
                        block.start(),
                        block.ends(),
                        Stream.of(budget.getMessage(), block.ends().getFirst())
                                .filter(text -> !text.isEmpty())
                                .flatMapToInt(text ->
                                        IntStream.of(vocabulary.tokenize(text, false, true)))
                                .boxed()
                                .toList(),
                        openAt(block.start(), request, prompt, vocabulary),
                        CallSyntax.allowsText(grammar),
                        deferred.orElse(null)));
    }

    /** True if reasoning may precede a chat's content; otherwise a grammar covers all output. */
    public static boolean allowsReasoning(GenerateRequest request, ReasoningTags tags) {
        return !ReasoningPhase.hasStrictGrammar(request)
                || (ReasoningPhase.affects(request)
                        && !tags.areIn(request.getSampling().getGrammar()));
    }

    private static Sampling.DeferredGrammar deferredGrammar(
            ReasoningTags tags, Vocabulary vocabulary) {
        Set<String> markers = new LinkedHashSet<>();
        String texts =
                tags.block().start() + tags.messageStart() + String.join("", tags.contentHeaders());
        vocabulary.markers().find(texts, (marker, _) -> markers.add(marker.text()));
        return new Sampling.DeferredGrammar(
                tags.contentHeaders(),
                tags.messageStart(),
                markers.stream().limit(Limits.MAX_REASONING_END_TAGS).toList());
    }

    /**
     * A call in the model's native format also ends a block, because some models start one without
     * closing their reasoning, and a forced tag would become part of its arguments.
     */
    private static ReasoningTags.Block forChat(
            ReasoningTags tags, boolean callEndsBlock, ChatTemplate template) {
        ToolSupport tools = template.toolUse();
        String call = tools == null || tags.usesChannels() ? "" : tools.example();
        List<String> ends = new ArrayList<>(tags.block().ends());
        if (call.contains(LINE_BASED_CALL)) {
            ends.addFirst("\n" + tags.end());
        }
        Matcher callStart = FIRST_TAG.matcher(call);
        if (callEndsBlock && callStart.lookingAt()) {
            ends.add(callStart.group(1));
        }
        return new ReasoningTags.Block(tags.block().start(), List.copyOf(ends));
    }

    /**
     * The position after the prompt's last start tag, if the response continues from there; else 0.
     * In a chat, the tag must end the generation prompt or be part of an assistant prefill.
     */
    private static int openAt(
            String startTag, GenerateRequest request, int[] prompt, Vocabulary vocabulary) {
        Chat chat = request.getChat();
        boolean prefilled =
                chat.getContinuesLast()
                        && chat.getMessagesList()
                                .getLast()
                                .getContent()
                                .stripLeading()
                                .startsWith(startTag);
        boolean anywhere = prefilled || !request.hasChat();
        int first = anywhere ? 0 : Math.max(0, prompt.length - ReasoningTags.LOOKBACK_TOKENS);
        StringBuilder text = new StringBuilder();
        int[] textEnds = new int[prompt.length - first];
        for (int i = first; i < prompt.length; i++) {
            if (prompt[i] >= 0 && prompt[i] < vocabulary.size()) { // The engine refuses others.
                text.append(new String(vocabulary.pieceWithSpecial(prompt[i]), UTF_8));
            }
            textEnds[i - first] = text.length();
        }
        int tagStart = text.lastIndexOf(startTag);
        int tagEnd = tagStart + startTag.length();
        if (tagStart < 0 || !(anywhere || text.substring(tagEnd).isBlank())) {
            return 0;
        }
        return first + 1 + (int) IntStream.of(textEnds).filter(end -> end < tagEnd).count();
    }
}
