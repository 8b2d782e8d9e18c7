package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.Started;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests how each API passes a reasoning budget to the head, and reports one that does not apply.
 */
class ReasoningBudgetTest {
    private static final String CHAT = "/v1/chat/completions";
    private static final String CLAUDE_CODE = "'thinking':{'type':'enabled','budget_tokens':9}";

    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();

    private ScriptedHead head(String worker, boolean appliesBudget) {
        return fixture.head(
                worker,
                (_, call) -> {
                    call.started(
                            Started.newBuilder()
                                    .setPromptTokens(ScriptedHead.PROMPT_TOKENS)
                                    .setReasoningBudgetApplied(appliesBudget));
                    call.token(0, "Five.");
                    call.finished(FinishReason.FINISH_REASON_STOP, 1);
                });
    }

    private Caller.Reply post(String path, String fields) {
        String input =
                switch (path) {
                    case "/v1/responses" -> "'input':'x'";
                    case "/completion", "/v1/completions" -> "'prompt':'x'";
                    default -> "'messages':[{'role':'user','content':'x'}]";
                };
        String body = "{'model':'%s',%s,%s}".formatted(ScriptedPool.NAME, input, fields);
        return fixture.caller.post(path, body.replace('\'', '"'));
    }

    private static String adjusted(Caller.Reply reply) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return reply.header(CompletionHeaders.ADJUSTED);
    }

    private static GenerateRequest sent(ScriptedHead head) {
        return head.requests.getLast().getRequest();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    /v1/chat/completions | 'reasoning_budget_tokens':9            | reasoning_budget_tokens
                    /v1/chat/completions | 'thinking_budget_tokens':9             | thinking_budget_tokens
                    /v1/chat/completions | 'thinking_token_budget':9,'stream':true | thinking_token_budget
                    /v1/chat/completions | 'thinking':{'budget_tokens':9}         | thinking
                    /v1/chat/completions | 'reasoning':{'max_tokens':9}           | reasoning
                    /v1/messages | 'thinking':{'type':'enabled','budget_tokens':9} | thinking
                    /v1/responses        | 'reasoning':{'max_tokens':9}           | reasoning
                    /v1/responses        | 'thinking_token_budget':9              | thinking_token_budget
                    /api/chat            | 'thinking_token_budget':9              | thinking_token_budget
                    /api/chat            | 'options':{'thinking_token_budget':9}  | thinking_token_budget
                    /v1/completions      | 'thinking_token_budget':9              | thinking_token_budget
                    /completion          | 'reasoning_budget_tokens':9            | reasoning_budget_tokens
                    """)
    void aBudgetReachesTheHeadAndIsReportedUnlessItApplies(String path, String field, String name) {
        ScriptedHead head = head("a", true);
        assertThat(adjusted(post(path, field + ",'reasoning_budget_message':'Enough.'"))).isEmpty();
        assertThat(sent(head).getReasoningBudget().getTokens()).isEqualTo(9);
        assertThat(sent(head).getReasoningBudget().getMessage()).isEqualTo("Enough.");

        fixture.pool.remove("a");
        head("b", false);
        assertThat(adjusted(post(path, field))).isEqualTo(name);
    }

    @Test
    void zeroIsABudgetAndMinusOneIsNone() {
        ScriptedHead head = head("a", false);
        assertThat(adjusted(post(CHAT, "'reasoning_budget_tokens':-1"))).isEmpty();
        assertThat(sent(head).getReasoningBudget().hasTokens()).isFalse();
        assertThat(adjusted(post(CHAT, "'reasoning_budget_tokens':" + Integer.MAX_VALUE)))
                .isEmpty();

        post(CHAT, "'reasoning_budget_tokens':-1,'thinking_token_budget':0");
        assertThat(sent(head).getReasoningBudget().hasTokens()).isTrue();
        assertThat(sent(head).getReasoningBudget().getTokens()).isZero();
    }

    @Test
    void aSecondBudgetThatDiffersIsReported() {
        ScriptedHead head = head("a", true);
        String fields = "'reasoning':{'max_tokens':5},'thinking_token_budget':9," + CLAUDE_CODE;
        assertThat(adjusted(post(CHAT, fields))).isEqualTo("reasoning");
        assertThat(sent(head).getReasoningBudget().getTokens()).isEqualTo(9);
    }

    @Test
    void openRoutersBudgetTurnsReasoningOn() {
        ScriptedHead head = head("a", true);
        post(CHAT, "'reasoning':{'max_tokens':5}");
        assertThat(sent(head).getChat().getTemplateValuesMap())
                .containsEntry("enable_thinking", "true");
    }

    @Test
    void onlyAPlainPromptNamesItsTags() {
        ScriptedHead head = head("a", true);
        String fields =
                "'reasoning_budget_tokens':9,'reasoning_budget_start_tag':'<a>','reasoning_budget_end_tag':'</a>'";
        assertThat(adjusted(post("/completion", fields))).isEmpty();
        ReasoningBudget budget = sent(head).getReasoningBudget();
        assertThat(budget.getStartTag()).isEqualTo("<a>");
        assertThat(budget.getEndTagsList()).containsExactly("</a>");

        assertThat(adjusted(post(CHAT, fields)))
                .isEqualTo("reasoning_budget_start_tag, reasoning_budget_end_tag");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    /v1/chat/completions | 'thinking_token_budget':-2         | thinking_token_budget must
                    /v1/chat/completions | 'thinking_budget_tokens':1.5       | thinking_budget_tokens must
                    /v1/chat/completions | 'reasoning_budget_message':[]      | reasoning_budget_message must
                    /v1/messages         | 'thinking':{'budget_tokens':'few'} | thinking.budget_tokens must
                    /v1/responses        | 'reasoning':{'max_tokens':true}    | reasoning.max_tokens must
                    /completion          | 'reasoning_budget_start_tag':'<a>' | reasoning_budget_end_tags must
                    /completion          | 'reasoning_budget_end_tags':['b']  | start_tag is required
                    """)
    void aBadValueIsRefusedByName(String path, String field, String message) {
        Caller.Reply reply = post(path, field);
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.body()).contains(message);
    }

    @Test
    void aLongMessageIsRefused() {
        String message = "x".repeat(Limits.MAX_REASONING_BUDGET_TEXT_CHARS + 1);
        assertThat(post(CHAT, "'reasoning_budget_message':'%s'".formatted(message)).status())
                .isEqualTo(400);
    }
}
