package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/** Writes copies of GGUF files with changed weights. */
final class EditedModel {
    private EditedModel() {}

    /** Copies a model, and applies {@code edit} to the data of each tensor whose name matches. */
    static Path write(Path source, Path target, String namePattern, Consumer<ByteBuffer> edit)
            throws IOException {
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(source));
        try (GgufFile file = GgufFile.open(source)) {
            List<GgufTensor> tensors =
                    file.tensors().stream().filter(t -> t.name().matches(namePattern)).toList();
            assertThat(tensors).as(namePattern).isNotEmpty();
            for (GgufTensor tensor : tensors) {
                ByteBuffer data = bytes.slice((int) tensor.offset(), (int) tensor.bytes());
                edit.accept(data.order(ByteOrder.LITTLE_ENDIAN));
            }
        }
        return Files.write(target, bytes.array());
    }
}
