package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufTensor;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Consumer;

/** Writes copies of GGUF files with changed weights or added keys. */
final class EditedModel {
    private static final int KEY_COUNT_OFFSET = 16;
    private static final int ALIGNMENT = 32;
    private static final String PADDING_KEY = "test.padding";

    private EditedModel() {}

    /** Copies a model, and inserts keys before its own. */
    static Path addKeys(Path source, Path target, MetadataBuilder keys) throws IOException {
        int unpadded = keys.text(PADDING_KEY, "").build().encodedBytes();
        Metadata added =
                keys.text(PADDING_KEY, " ".repeat(Math.floorMod(-unpadded, ALIGNMENT))).build();
        byte[] original = Files.readAllBytes(source);
        int keysOffset = KEY_COUNT_OFFSET + Long.BYTES;
        ByteBuffer copy =
                ByteBuffer.allocate(original.length + added.encodedBytes())
                        .order(ByteOrder.LITTLE_ENDIAN)
                        .put(original, 0, keysOffset)
                        .put(added.encoded())
                        .put(original, keysOffset, original.length - keysOffset);
        copy.putLong(KEY_COUNT_OFFSET, copy.getLong(KEY_COUNT_OFFSET) + added.keys().size());
        return Files.write(target, copy.array());
    }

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
