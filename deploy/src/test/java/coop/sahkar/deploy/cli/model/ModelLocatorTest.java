package coop.sahkar.deploy.cli.model;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import coop.sahkar.model.gguf.GgufLayout;
import coop.sahkar.model.gguf.GgufWriter;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataBuilder;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.ModelOrigin;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Resolves the files, folders and names by which users specify a model. */
class ModelLocatorTest {
    private static final Path MODEL =
            Path.of("src/main/models/sahkar-tiny/sahkar-tiny-draft-F16.gguf");

    @TempDir Path folder;

    private void write(String... files) throws IOException {
        for (String file : files) {
            Path path = folder.resolve(file);
            Files.createDirectories(path.getParent());
            Files.copy(MODEL, path);
        }
    }

    private static ModelOrigin open(String location) throws InterruptedException {
        return ModelLocator.open(location, Map.of(), _ -> {});
    }

    @ParameterizedTest
    @CsvSource({
        "a.gguf, mmproj-a.gguf",
        "a.gguf, imatrix.GGUF",
        "a.gguf, Q8_0/b.gguf",
        "snapshots/0123/a.gguf, .cache/b.gguf",
        "a.gguf, mtp-a.gguf",
        "Q8_0/a.gguf, eagle3-a.gguf",
        "a.gguf, ._a.gguf",
        "a.gguf, .DS_Store",
        "zip/a.gguf, __MACOSX/zip/b.gguf",
        "models/a.gguf, $RECYCLE.BIN/b.gguf",
        "a.gguf, a (1).gguf",
        "a.gguf, a - Copy.GGUF",
        "a.gguf, b.gguf.crdownload",
        "done/a.gguf, b.gguf.download/b.gguf",
        "models/user/A-GGUF/a.gguf, models/user/B-GGUF/downloading_b.gguf.part"
    })
    void theModelInAFolderIsFoundBesideOtherThings(String model, String other) throws Exception {
        write(model, other);
        try (ModelOrigin found = open(folder.toString())) {
            assertThat(found.fileName()).isEqualTo("a.gguf");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"tiny-q8_0.gguf", "tinny-Q8_0.gguf", "Tiny-Q8"})
    void aFileWithASimilarNameIsSuggested(String location) throws Exception {
        write("Tiny-Q8_0.gguf", "large-Q4_K_M.gguf");
        assertThatThrownBy(() -> open(folder.resolve(location).toString()))
                .hasMessageEndingWith("did you mean %s?", folder.resolve("Tiny-Q8_0.gguf"));
    }

    private String nameOf(String location) throws InterruptedException {
        try (ModelOrigin found = open(folder.resolve(location).toString())) {
            return found.defaultName();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "Tiny-F16.GGUF, tiny-f16",
        "Tiny-F16 (1).gguf, tiny-f16",
        "Tiny-Q4_K_M-imatrix.gguf, tiny-q4_k_m-imatrix",
        "no-extension, no-extension",
        "models/user/Tiny-1B-GGUF/ggml-model-f16.gguf, tiny-1b-f16"
    })
    void theOnlyModelOfAFolderGetsAUsefulName(String file, String name) throws Exception {
        write(file);
        assertThat(nameOf("")).isEqualTo(name);
    }

    @Test
    void aSidecarWithAnOrdinaryNameIsRecognizedByItsHeader() throws Exception {
        write("a.gguf");
        Metadata draft = new MetadataBuilder().text("general.architecture", "eagle3").build();
        GgufWriter.write(
                GgufLayout.of(draft, List.of()),
                (_, _, _) -> false,
                folder.resolve("b.gguf"),
                ProgressListener.NONE);
        assertThat(nameOf("")).isEqualTo("a");
    }

    @ParameterizedTest
    @CsvSource({
        "a.gguf.part, ._a.gguf, no complete model; finish the download: a.gguf.part.",
        "a.gguf, a.gguf.aria2, no complete model; finish the download: a.gguf.aria2.",
        "mmproj-a.gguf, mtp-a.gguf, 'they belong to: mmproj-a.gguf, mtp-a.gguf.'",
        "u/A/a.gguf, u/B/Q8_0/b.gguf, 'name one of its files: u/A/a.gguf, u/B/Q8_0/b.gguf.'"
    })
    void aFolderWithoutExactlyOneModelListsWhatItHas(String first, String second, String message)
            throws Exception {
        write(first, second);
        assertThatThrownBy(() -> nameOf("")).hasMessageEndingWith(message);
    }

    @Test
    void theHuggingFaceCacheResolvesToTheCurrentRevision() throws Exception {
        String repository = "hub/models--user--Tiny-1B/";
        for (String version : List.of("a", "b")) {
            write(repository + "blobs/" + version.repeat(64));
            Path snapshot = folder.resolve(repository + "snapshots/" + version.repeat(40));
            Files.createSymbolicLink(
                    Files.createDirectories(snapshot).resolve("model-f16.gguf"),
                    Path.of("../../blobs/" + version.repeat(64)));
            Files.createSymbolicLink(snapshot.resolve("deleted.gguf"), Path.of("../../blobs/gone"));
        }
        write(repository + "blobs/" + "c".repeat(64) + ".incomplete");
        Path refs = Files.createDirectories(folder.resolve(repository + "refs"));
        Files.writeString(refs.resolve("main"), "b".repeat(40));
        try (ModelOrigin found = open(folder.toString())) {
            assertThat(found.model().displayName()).contains("b".repeat(40));
            assertThat(found.defaultName()).isEqualTo("tiny-1b-f16");
        }
        assertThat(nameOf(repository + "snapshots/" + "a".repeat(40))).isEqualTo("tiny-1b-f16");
        assertThat(nameOf(repository + "blobs/" + "a".repeat(64))).isEqualTo("tiny-1b-f16");
    }

    /** Adds a model to an Ollama store; each layer is a copy of the test model. */
    private void pull(String manifest, String digit, String... layerTypes) throws IOException {
        List<String> layers = new ArrayList<>();
        for (int i = 0; i < layerTypes.length; i++) {
            String digest = digit.repeat(63) + i;
            write(".ollama/models/blobs/sha256-" + digest);
            layers.add(
                    "{\"mediaType\":\"application/vnd.ollama.image.%s\",\"digest\":\"sha256:%s\"}"
                            .formatted(layerTypes[i], digest));
        }
        Path path = folder.resolve(".ollama/models/manifests").resolve(manifest);
        Files.createDirectories(path.getParent());
        Files.writeString(path, "{\"schemaVersion\":2,\"layers\":%s}".formatted(layers));
    }

    @Test
    void anOllamaStoreResolvesThroughItsManifests() throws Exception {
        pull("registry.ollama.ai/library/tiny3.2/1b", "a", "projector", "model", "template");
        for (String location :
                List.of(
                        "",
                        "/models",
                        "/models/blobs",
                        "/models/blobs/sha256-" + "a".repeat(63) + "1",
                        "/models/manifests/registry.ollama.ai/library/tiny3.2",
                        "/models/manifests/registry.ollama.ai/library/tiny3.2/1b")) {
            assertThat(nameOf(".ollama" + location)).as(location).isEqualTo("tiny3.2-1b");
        }
        pull("hf.co/user/Other-GGUF/latest", "b", "model");
        assertThat(nameOf(".ollama/models/manifests/hf.co")).isEqualTo("other");
        assertThatThrownBy(() -> nameOf(".ollama/models"))
                .hasMessageContainingAll("several models", "Other-GGUF/latest", "tiny3.2/1b");
    }

    @Test
    void aModelThatOllamaHasPulledIsFoundByItsName() throws Exception {
        pull("registry.ollama.ai/library/tiny/1b", "a", "model");
        pull("registry.ollama.ai/library/tuned/latest", "b", "model", "adapter");
        Map<String, String> home = Map.of("HOME", folder.toString());
        Map<String, String> store = Map.of("OLLAMA_MODELS", folder + "/.ollama/models");
        for (Map<String, String> environment : List.of(home, store)) {
            try (ModelOrigin found = ModelLocator.open("tiny:1b", environment, _ -> {})) {
                assertThat(found.defaultName()).isEqualTo("tiny-1b");
            }
        }
        assertThatThrownBy(() -> ModelLocator.open("tuned", store, _ -> {}))
                .hasMessageContaining("has a LoRA adapter");
        Files.delete(folder.resolve(".ollama/models/blobs/sha256-" + "a".repeat(63) + "0"));
        assertThatThrownBy(() -> ModelLocator.open("tiny:1b", store, _ -> {}))
                .hasMessageContaining("run 'ollama pull' again");
    }

    @Test
    void aMetadataFileOfMacOsIsRecognized() throws Exception {
        Files.writeString(folder.resolve("._a.gguf"), "\0\5\26\7\0\2\0\0Mac OS X");
        assertThatThrownBy(() -> nameOf("._a.gguf")).hasMessageContaining("macOS metadata file");
    }

    @Test
    void severalModelsInAFolderAreListed() throws Exception {
        write("Q4_0/a.gguf", "Q8_0/a.gguf");
        assertThatThrownBy(() -> open(folder.toString()))
                .hasMessageContaining("Q4_0/a.gguf, Q8_0/a.gguf");
    }

    @Test
    void aSafetensorsFolderSuggestsGguf() throws Exception {
        Files.write(
                folder.resolve("model.safetensors"), "\20\0\0\0\0\0\0\0{\"a\":{}}".getBytes(UTF_8));
        assertThatThrownBy(() -> open(folder.toString()))
                .hasMessageContaining("a safetensors model; use a GGUF version");
    }

    @Test
    void aNonHubUrlMustBeDownloadedFirst() {
        assertThatThrownBy(() -> open("https://models.example/a.gguf"))
                .hasMessageContaining("download the file and publish it, adding --url");
    }

    @Test
    void anOllamaStyleNameIsSearchedOnTheHub() throws Exception {
        HttpServer hub =
                HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        hub.createContext(
                "/",
                exchange -> {
                    boolean matches =
                            exchange.getRequestURI().getQuery().contains("search=some-8b&");
                    byte[] response =
                            (matches ? "[{\"id\":\"user/Some-8B-GGUF\"}]" : "[]").getBytes(UTF_8);
                    exchange.sendResponseHeaders(200, response.length);
                    exchange.getResponseBody().write(response);
                    exchange.close();
                });
        hub.start();
        try {
            Map<String, String> environment =
                    Map.of("HF_ENDPOINT", "http://127.0.0.1:" + hub.getAddress().getPort());
            assertThatThrownBy(() -> ModelLocator.open("some:8b", environment, _ -> {}))
                    .hasMessage(
                            "some:8b is not a readable file; for a hub model, try hf.co/user/Some-8B-GGUF.");
            assertThatThrownBy(() -> ModelLocator.open("other", environment, _ -> {}))
                    .hasMessageContaining("specify an existing file");
        } finally {
            hub.stop(0);
        }
    }
}
