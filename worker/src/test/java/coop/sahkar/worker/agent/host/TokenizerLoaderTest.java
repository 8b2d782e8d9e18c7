package coop.sahkar.worker.agent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import coop.sahkar.model.gguf.GgufFile;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.GgufWriter;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.manifest.ManifestBuilder;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.ShardStore;
import coop.sahkar.model.store.disk.TensorStore;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.ManifestCodec;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.TestModels;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.stage.Vocabulary;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class TokenizerLoaderTest {
    private static final String TEXT = "<|im_start|>user\nसहकार means co-operation.";

    @TempDir Path folder;

    static Stream<LlamaLibrary> libraries() {
        return TestModels.libraries();
    }

    private TokenizerLoader loader(LlamaLibrary library) throws IOException {
        TensorStore files = TensorStore.open(folder.resolve("shards"), 1 << 20, TestDefaults.TIME);
        return new TokenizerLoader(
                library,
                new ShardStore(files, FetchPolicy.DEFAULT, Transport.OPEN, TestDefaults.TIME),
                () -> new ModelsClient(List.of(), Transport.OPEN, TestDefaults.TIME),
                folder);
    }

    private static Manifest published(Path path) throws Exception {
        try (GgufFile file = GgufFile.open(path)) {
            return ManifestCodec.encode(ManifestBuilder.build(file, "tiny", 1, (_, _) -> {}));
        }
    }

    private static Manifest withoutWeights(Path path) throws IOException {
        try (GgufFile file = GgufFile.open(path)) {
            GgufManifest manifest =
                    new ManifestBuilder(file.model(), "tiny", "").buildWithoutWeights();
            return ManifestCodec.encode(manifest);
        }
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void theVocabularyIsThatOfAHead(LlamaLibrary library) throws Exception {
        Manifest manifest = published(TestModels.tiny());
        TokenizerLoader loader = loader(library);
        loader.loadFrom(manifest, TestModels.tiny()).orElseThrow().close();

        Vocabulary vocabulary;
        try (LlamaModel head = LlamaModel.load(library, TestModels.tiny(), 0);
                TokenizerLoader.Loaded stored = loader.load(manifest)) {
            vocabulary = stored.vocabulary();
            assertThat(vocabulary.tokenize(TEXT, true, true))
                    .isEqualTo(head.vocabulary().tokenize(TEXT, true, true));
            assertThat(vocabulary.endTokens()).isEqualTo(head.vocabulary().endTokens());
            assertThat(vocabulary.markers())
                    .usingRecursiveComparison()
                    .isEqualTo(head.vocabulary().markers());
            assertThat(stored.chatTemplate().check()).isEmpty();
        }
        assertThatIllegalStateException().isThrownBy(() -> vocabulary.tokenize(TEXT, true, true));
    }

    @ParameterizedTest
    @MethodSource("libraries")
    void anArchitectureThatOnlyOllamaLoadsHasATokenizer(LlamaLibrary library) throws Exception {
        Path path = folder.resolve("ollama.gguf");
        try (GgufFile tiny = GgufFile.open(TestModels.tiny())) {
            MetadataBuilder keys =
                    new MetadataBuilder()
                            .copy(tiny.metadata(), GgufManifest::isTokenizerKey)
                            .text("general.architecture", "gptoss")
                            .u32("gptoss.block_count", 2)
                            .u32("gptoss.embedding_length", 64)
                            .u32("gptoss.context_length", 512);
            List<GgufLayout.TensorSpec> tensors =
                    tiny.tensors().stream()
                            .map(t -> new GgufLayout.TensorSpec(t.name(), t.type(), t.shape()))
                            .toList();
            GgufWriter.write(
                    GgufLayout.of(keys.build(), tensors), (_, _, _) -> false, path, (_, _) -> {});
        }

        TokenizerLoader loader = loader(library);
        try (TokenizerLoader.Loaded loaded =
                loader.loadFrom(withoutWeights(path), path).orElseThrow()) {
            assertThat(loaded.vocabulary().tokenize(TEXT, false, true)).isNotEmpty();
        }
        assertThat(loader.loadFrom(withoutWeights(path), TestModels.tiny())).isEmpty();
    }

    @Test
    void onlyAFileWithThePublishedWeightsIsThePublishedFile() throws Exception {
        Path tiny = TestModels.tiny();
        Manifest manifest = published(tiny);
        byte[] bytes = Files.readAllBytes(tiny);
        bytes[bytes.length / 2] ^= 1;
        Path changed = Files.write(folder.resolve("changed.gguf"), bytes);

        assertThat(TokenizerLoader.isPublishedFile(manifest, tiny)).isTrue();
        assertThat(TokenizerLoader.isPublishedFile(manifest, changed)).isFalse();
        assertThat(TokenizerLoader.isPublishedFile(manifest, folder.resolve("absent"))).isFalse();
        assertThat(TokenizerLoader.isPublishedFile(withoutWeights(tiny), tiny)).isFalse();
    }
}
