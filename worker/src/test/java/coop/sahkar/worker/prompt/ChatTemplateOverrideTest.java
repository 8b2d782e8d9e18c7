package coop.sahkar.worker.prompt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ChatTemplateOverrideTest {
    @TempDir Path directory;

    private String saveAndRead(String name, byte[] byteOrderMark, Charset charset, String text)
            throws Exception {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        bytes.writeBytes(byteOrderMark);
        bytes.writeBytes(text.getBytes(charset));
        return ChatTemplateOverride.read(
                Files.write(directory.resolve(name), bytes.toByteArray()).toString());
    }

    @Test
    void byteOrderMarksAndLineEndingsAreNormalized() throws Exception {
        String text = "{% if a %}\r\nहाँ\r\n{% endif %}";
        String expected = "{% if a %}\nहाँ\n{% endif %}";
        byte[] none = {};
        byte[] utf8 = {(byte) 0xEF, (byte) 0xBB, (byte) 0xBF};
        byte[] utf16 = {(byte) 0xFF, (byte) 0xFE};
        assertThat(saveAndRead("a.jinja", none, StandardCharsets.UTF_8, text)).isEqualTo(expected);
        assertThat(saveAndRead("b.txt", utf8, StandardCharsets.UTF_8, text)).isEqualTo(expected);
        assertThat(saveAndRead("c.txt", utf16, StandardCharsets.UTF_16LE, text))
                .isEqualTo(expected);
    }

    @Test
    void aTokenizerConfigMayHoldOneOrSeveralTemplates() throws Exception {
        byte[] none = {};
        String one = "{\"chat_template\":\"{{ a }}\"}";
        String several =
                "{\"chat_template\":[{\"name\":\"tool_use\",\"template\":\"x\"},{\"name\":\"default\",\"template\":\"y\"}]}";
        assertThat(saveAndRead("one.json", none, StandardCharsets.UTF_8, one)).isEqualTo("{{ a }}");
        assertThat(saveAndRead("more.json", none, StandardCharsets.UTF_8, several)).isEqualTo("y");
    }

    @Test
    void invalidTemplatesAreRejectedWithAnErrorMessage() throws IOException {
        assertThatThrownBy(() -> ChatTemplateOverride.read("lama3"))
                .hasMessageContaining("built-in templates: chatml, gemma, llama3, phi3, zephyr");
        Path image = Files.write(directory.resolve("image"), new byte[] {(byte) 0x89, 'P', 'N'});
        assertThatThrownBy(() -> ChatTemplateOverride.read(image.toString()))
                .hasMessageEndingWith("is not a UTF-8 text file");
        Path empty = Files.writeString(directory.resolve("empty"), "\n");
        assertThatThrownBy(() -> ChatTemplateOverride.read(empty.toString()))
                .hasMessageContaining("contains no chat template; use another file or one of");
    }

    @ParameterizedTest
    @ValueSource(strings = {"chatml", "gemma", "llama3", "phi3", "Zephyr"})
    void theBuiltInTemplatesRender(String name) throws Exception {
        assertThat(ChatTemplate.of(ChatTemplateOverride.read(name), "<s>", "</s>").check())
                .isEmpty();
    }
}
