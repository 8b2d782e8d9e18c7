package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.ChatMessage;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What is too long for a model, at Ollama's paths. A character is a token here. */
class FittingTest {
    @RegisterExtension static final GatewayFixture.Shared SERVER = new GatewayFixture.Shared();

    private final GatewayFixture fixture = SERVER.get();
    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.saying("Fine"));

    private static String chat(int turns, String more) {
        StringBuilder messages =
                new StringBuilder("{\"role\":\"system\",\"content\":\"Be kind.\"}");
        for (int i = 0; i < turns; i++) {
            messages.append(
                            ",{\"role\":\"user\",\"content\":\"%d%s\"}"
                                    .formatted(i, "x".repeat(39)))
                    .append(
                            ",{\"role\":\"assistant\",\"content\":\"%s\"}"
                                    .formatted("y".repeat(40)));
        }
        return "{\"model\":\"%s\",\"stream\":false,\"messages\":[%s,{\"role\":\"user\",\"content\":\"Last\"}]%s}"
                .formatted(ScriptedPool.NAME, messages, more);
    }

    private List<String> asked() {
        return head.requests.getLast().getRequest().getChat().getMessagesList().stream()
                .map(ChatMessage::getContent)
                .toList();
    }

    @Test
    void theOldestMessagesOfAChatGo() {
        Caller.Reply reply = caller.post("/api/chat", chat(9, ""));
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(AnswerHeaders.ADJUSTED)).isEqualTo("messages");
        // 384 positions are a quarter less than the context: four turns and the last message.
        assertThat(asked()).hasSize(10).startsWith("Be kind.").endsWith("Last");
        assertThat(asked().get(1)).startsWith("5x");
    }

    @Test
    void aResponseMayLoseItsOldestMessagesToo() {
        String body = chat(9, ",\"truncation\":\"auto\"").replace("\"messages\":", "\"input\":");
        Caller.Reply reply = caller.post("/v1/responses", body);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        assertThat(reply.header(AnswerHeaders.ADJUSTED)).isEqualTo("input");
        assertThat(reply.json().get("truncation").stringValue()).isEqualTo("auto");
        assertThat(asked()).hasSize(10).startsWith("Be kind.").endsWith("Last");
    }

    @Test
    void aChatThatFitsStaysWhole() {
        caller.post("/api/chat", chat(3, ""));
        assertThat(asked()).hasSize(8);
        caller.post("/api/chat", chat(9, ",\"truncate\":false"));
        assertThat(asked()).hasSize(20);
    }

    @Test
    void aTextToEmbedIsCut() {
        String body = "{\"model\":\"%s\",\"input\":[\"short\",\"%s\"]%s}";
        String text = "z".repeat(600);
        head.now(EmbeddingsTest.measuring());
        Caller.Reply cut = caller.post("/api/embed", body.formatted(ScriptedPool.NAME, text, ""));
        assertThat(cut.status()).as(cut.body()).isEqualTo(200);
        assertThat(head.requests)
                .anySatisfy(run ->
                        assertThat(run.getRequest().getTokens().getTokensCount()).isEqualTo(511))
                .anySatisfy(run -> assertThat(run.getRequest().getPrompt()).isEqualTo("short"));
        head.requests.clear();
        Caller.Reply whole =
                caller.post("/v1/embeddings", body.formatted(ScriptedPool.NAME, text, ""));
        assertThat(whole.status()).as(whole.body()).isEqualTo(200);
        assertThat(head.requests).hasSize(2).noneMatch(run -> run.getRequest().hasTokens());
    }

    @Test
    void toolsAndTheBeginningOfAnAnswerCountAsTheCallerSays() {
        String body =
                """
                {"model":"%s","messages":[{"role":"user","content":"x"}],"add_generation_prompt":false,
                 "tools":[{"type":"function","function":{"name":"now"}}]}\
                """
                        .formatted(ScriptedPool.NAME);
        assertThat(caller.post("/tokenize", body).status()).isEqualTo(200);
        assertThat(head.tokenized.getFirst().getWithoutAnswer()).isTrue();
        assertThat(head.tokenized.getFirst().getChat().getTools(0).getName()).isEqualTo("now");
    }
}
