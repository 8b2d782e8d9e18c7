package coop.sahkar.coordinator.gateway.request;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/**
 * Fill-in-the-middle requests, as editors send them. One character is one token here, and ^ is BOS.
 */
class InfillPrompterTest {
    private static final String CODE = "\"prompt\":\"a = <|fim_suffix|>\",\"suffix\":\"; b\"";

    /** Not shared: the gateway caches the control tokens of a model, which differ between tests. */
    private final GatewayFixture fixture = new GatewayFixture();

    private final Caller caller = fixture.caller;
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("1"));

    @AfterEach
    void close() {
        fixture.close();
    }

    private String sentPrompt() {
        StringBuilder text = new StringBuilder();
        head.requests
                .getLast()
                .getRequest()
                .getTokens()
                .getTokensList()
                .forEach(text::appendCodePoint);
        return text.toString()
                .replace("\uE000", "PRE")
                .replace("\uE001", "SUF")
                .replace("\uE002", "MID");
    }

    private Caller.Reply complete(String fields) {
        return caller.post(
                "/v1/completions", "{\"model\":\"%s\",%s}".formatted(ScriptedPool.NAME, fields));
    }

    @Test
    void promptHasPrefixAndSuffixAndTypedMarkersStayText() {
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");
        assertThat(complete(CODE).json().at("/choices/0/text").stringValue()).isEqualTo("1");
        assertThat(sentPrompt()).isEqualTo("^PREa = <|fim_suffix|>SUF; bMID");
        assertThat(complete(CODE + ",\"stream\":true").frames()).isNotEmpty();
        assertThat(complete("\"prompt\":\"\",\"suffix\":\"b\"").status()).isEqualTo(200);
        assertThat(sentPrompt()).isEqualTo("^PRESUFbMID");
        assertThat(complete("\"prompt\":[\"x\",\"y\"],\"suffix\":\"b\"").json().get("choices"))
                .hasSize(2);
        assertThat(complete("\"prompt\":\"x\",\"suffix\":\"\"").status()).isEqualTo(200);
        assertThat(head.requests.getLast().getRequest().getPrompt()).isEqualTo("x");
    }

    @Test
    void someModelsTakeTheSuffixFirst() {
        head.controlTokens = List.of("[PREFIX]", "[SUFFIX]");
        assertThat(complete(CODE).status()).isEqualTo(200);
        assertThat(sentPrompt()).isEqualTo("^SUF; bPREa = <|fim_suffix|>");
    }

    @Test
    void ollamaAndLlamaServerFormatsAreSupported() {
        head.controlTokens = List.of("<fim_prefix>", "<fim_suffix>", "<fim_middle>");
        JsonNode ollama =
                caller.post(
                                "/api/generate",
                                "{\"model\":\"%s\",%s,\"stream\":false}"
                                        .formatted(ScriptedPool.NAME, CODE))
                        .json();
        assertThat(ollama.get("response").stringValue()).isEqualTo("1");
        assertThat(sentPrompt()).isEqualTo("^PREa = <|fim_suffix|>SUF; bMID");
        JsonNode llama =
                caller.post(
                                "/infill",
                                """
                                {"input_prefix":"a\\n","input_suffix":"","prompt":"b",
                                 "input_extra":[{"filename":"f","text":"c"}]}\
                                """)
                        .json();
        assertThat(llama.get("content").stringValue()).isEqualTo("1");
        assertThat(sentPrompt()).isEqualTo("^--- f ---\nc\n\nPREa\nSUFMIDb");
    }

    @Test
    void controlTokensAreLookedUpOnce() {
        head.controlTokens = List.of("<|fim_prefix|>", "<|fim_suffix|>", "<|fim_middle|>");
        assertThat(complete(CODE).status()).isEqualTo(200);
        int first = head.tokenized.size();
        assertThat(complete(CODE).status()).isEqualTo(200);
        assertThat(head.tokenized.size() - first)
                .as("only the prefix and the suffix are tokenized")
                .isEqualTo(2);
        assertThat(sentPrompt()).isEqualTo("^PREa = <|fim_suffix|>SUF; bMID");
    }

    @Test
    void modelWithoutFillInTheMiddleIsRejected() {
        Caller.Reply reply = complete(CODE);
        assertThat(reply.status()).isEqualTo(400);
        assertThat(reply.json().at("/error/param").stringValue()).isEqualTo("suffix");
        assertThat(reply.json().at("/error/message").stringValue())
                .contains("was not trained for fill-in-the-middle");
        assertThat(head.requests).isEmpty();
        assertThat(complete("\"prompt\":[1,2],\"suffix\":\"b\"").status()).isEqualTo(400);
        assertThat(complete(CODE + ",\"echo\":true").json().at("/error/param").stringValue())
                .isEqualTo("echo");
    }
}
