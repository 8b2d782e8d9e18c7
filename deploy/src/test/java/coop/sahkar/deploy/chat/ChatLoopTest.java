package coop.sahkar.deploy.chat;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ChatLoopTest {
    @ParameterizedTest
    @ValueSource(strings = {"/a/b c.png", "'/a/b c.png'", "\"/a/b c.png\"", "/a/b\\ c.png"})
    void aFileMayBeNamedAsATerminalPastesIt(String typed) {
        assertThat(ChatLoop.parsePath(typed)).isEqualTo(Path.of("/a/b c.png"));
    }
}
