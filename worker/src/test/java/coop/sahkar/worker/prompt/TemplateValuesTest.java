package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class TemplateValuesTest {
    /** Some clients number tool calls from zero in every turn. */
    @Test
    void callsGetDistinctIdsWhenAClientReusesThem() {
        List<ChatTurn> turns =
                List.of(
                        new ChatTurn("assistant", "", List.of(call("call_0")), ""),
                        result("call_0"),
                        new ChatTurn("assistant", "", List.of(call("call_0"), call("call_1")), ""),
                        result("call_0"),
                        result("call_1"));
        assertThat(TemplateValues.messages(turns, TemplateValues.CallStyle.PARSED, false))
                .filteredOn(message -> "tool".equals(message.get("role")))
                .extracting(message -> message.get("tool_call_id"))
                .containsExactly("call00000", "call00001", "call00002");
    }

    private static ChatTurn.Call call(String id) {
        return new ChatTurn.Call(id, "search", "{}");
    }

    private static ChatTurn result(String id) {
        return new ChatTurn("tool", "found", List.of(), id);
    }
}
