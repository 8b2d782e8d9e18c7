package coop.sahkar.proto;

import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import java.util.List;
import java.util.Optional;

/** The rules for a request's {@link ReasoningBudget} that the gateway and the head share. */
@Internal
public final class ReasoningBudgets {
    public static final String TOKENS_FIELD = "reasoning_budget_tokens";
    public static final String MESSAGE_FIELD = "reasoning_budget_message";
    public static final String START_TAG_FIELD = "reasoning_budget_start_tag";
    public static final String END_TAGS_FIELD = "reasoning_budget_end_tags";

    private ReasoningBudgets() {}

    /** True if the budget sets a limit that a session can reach. */
    public static boolean isLimited(ReasoningBudget budget) {
        return budget.hasTokens() && budget.getTokens() < Limits.MAX_POSITIONS;
    }

    /** True if the request has a limit, and is a chat or names its own reasoning tags. */
    public static boolean mayApply(GenerateRequest request) {
        ReasoningBudget budget = request.getReasoningBudget();
        return isLimited(budget) && (request.hasChat() || !budget.getStartTag().isEmpty());
    }

    /** Returns the first invalid value, under its name in llama-server's API. */
    public static Optional<Problem> check(ReasoningBudget budget) {
        if (budget.getTokens() < 0) {
            return problem(TOKENS_FIELD, "must be 0 to " + Integer.MAX_VALUE);
        }
        return checkLength(MESSAGE_FIELD, budget.getMessage())
                .or(() ->
                        budget.getStartTag().isEmpty() && budget.getEndTagsCount() == 0
                                ? Optional.empty()
                                : checkTags(budget.getStartTag(), budget.getEndTagsList()));
    }

    /** Checks that there are a start tag and end tags, within the limits. */
    public static Optional<Problem> checkTags(String startTag, List<String> endTags) {
        if (startTag.isEmpty()) {
            return problem(START_TAG_FIELD, "is required with " + END_TAGS_FIELD);
        }
        if (endTags.isEmpty()
                || endTags.size() > Limits.MAX_REASONING_END_TAGS
                || endTags.contains("")) {
            return problem(
                    END_TAGS_FIELD,
                    "must hold 1 to %s tags that are not empty, such as \"</think>\""
                            .formatted(Limits.MAX_REASONING_END_TAGS));
        }
        return endTags.stream()
                .flatMap(tag -> checkLength(END_TAGS_FIELD, tag).stream())
                .findFirst()
                .or(() -> checkLength(START_TAG_FIELD, startTag));
    }

    private static Optional<Problem> checkLength(String field, String text) {
        return text.length() <= Limits.MAX_REASONING_BUDGET_TEXT_CHARS
                ? Optional.empty()
                : problem(
                        field,
                        "has a text of %s characters; at most %s are allowed"
                                .formatted(text.length(), Limits.MAX_REASONING_BUDGET_TEXT_CHARS));
    }

    private static Optional<Problem> problem(String field, String rule) {
        return Optional.of(Problem.inField(field, field + " " + rule + "."));
    }
}
