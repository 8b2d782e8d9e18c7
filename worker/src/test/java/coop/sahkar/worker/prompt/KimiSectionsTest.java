package coop.sahkar.worker.prompt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class KimiSectionsTest {
    @ParameterizedTest
    @CsvSource(
            delimiterString = " => ",
            value = {
                "true => a<|close|>think<|sep|><|open|>response<|sep|>पुणे <b><|close|>response<|sep|>"
                        + "<|close|>message<|sep|> => a<|close|>think<|sep|>पुणे <b>",
                "true => a<|open|>response<|sep|>b => a<|close|>think<|sep|>b",
                "false => b<|close|>response<|sep|><|open|>tools<|sep|> => b<|open|>tools<|sep|>",
                "false => b<|close|>resp => b",
                "false => 1 < => 1 <",
            })
    void onlyTheEndOfReasoningAndToolCallsKeepTheirTags(
            boolean inReasoning, String completion, String expected) {
        KimiSections sections = new KimiSections(token -> new byte[] {(byte) token}, inReasoning);
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        for (byte next : completion.getBytes(UTF_8)) {
            text.writeBytes(sections.next(next));
        }
        text.writeBytes(sections.flush());

        assertThat(text.toString(UTF_8)).isEqualTo(expected);
    }

    @Test
    void skippingReasoningOpensTheContent() {
        assertThat(ReasoningTags.KIMI_K3.skipReasoningText("<|open|>think<|sep|>"))
                .isEqualTo("<|close|>think<|sep|><|open|>response<|sep|>");
    }
}
