package coop.sahkar.proto.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class NodeFolderTest {
    @Test
    void theKeyIsGeneratedOnce(@TempDir Path data) throws IdentityException {
        assertThat(NodeFolder.in(data).key().open()).isEqualTo(NodeFolder.in(data).key().open());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "\n", "not a key\n"})
    void aDamagedKeyFileIsReportedByName(String content, @TempDir Path data) throws Exception {
        NodeFolder folder = NodeFolder.in(data);
        var _ = folder.key();
        Path file = Files.writeString(folder.path().resolve("node-key"), content);
        assertThatThrownBy(folder::key)
                .isInstanceOf(IdentityException.class)
                .hasMessageStartingWith(file + " cannot be used");
    }
}
