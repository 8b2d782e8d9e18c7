package coop.sahkar.worker.external.api;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class EngineAddressTest {
    @ParameterizedTest
    @CsvSource({
        "' localhost:11434 ', http://localhost:11434",
        "http://host:8000/v1/, http://host:8000",
        "HTTPS://host/llm/v1/chat/completions, https://host/llm",
        "host/api/v1, http://host/api",
        "[::1]:11434/api, http://[::1]:11434",
        "http://host:8080/#/chat, http://host:8080"
    })
    void acceptsWhatPeoplePaste(String text, String expected) {
        assertThat(EngineAddress.parse(text, "key")).hasToString(expected);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"", "ftp://host", "me:secret@host", "host:99999", "host?key=secret", "a b"})
    void rejectsOtherAddressesWithoutQuotingThem(String text) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> EngineAddress.parse(text, ""))
                .withMessageNotContaining("secret");
    }
}
