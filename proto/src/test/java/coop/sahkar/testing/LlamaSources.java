package coop.sahkar.testing;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SortedMap;
import java.util.TreeMap;

/** The chat templates and vocabularies in llama.cpp's sources, which are not ours to commit. */
public final class LlamaSources {
    private static final String PROPERTY = "sahkar.test.llamaSources";

    private LlamaSources() {}

    /**
     * The folder that {@code deploy/src/test/models/fetch-llama-sources.sh} prints. Skips the test
     * if neither the property nor the variable of that name, with underscores, is set.
     */
    public static Path orSkip() {
        String folder = System.getProperty(PROPERTY, System.getenv(PROPERTY.replace('.', '_')));
        assumeTrue(
                folder != null,
                "real templates and vocabularies; set "
                        + PROPERTY
                        + ", see docs/internals/hacking.md");
        return Path.of(folder);
    }

    /**
     * The {@code *.jinja} files of llama.cpp's sources, or of the folder in {@code
     * sahkar.test.chatTemplates}, by name.
     */
    public static SortedMap<String, Path> chatTemplates() throws IOException {
        String other = System.getProperty("sahkar.test.chatTemplates");
        Path folder = other == null ? orSkip().resolve("templates") : Path.of(other);
        SortedMap<String, Path> templates = new TreeMap<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, "*.jinja")) {
            files.forEach(file -> templates.put(String.valueOf(file.getFileName()), file));
        }
        if (templates.isEmpty()) {
            throw new IOException(folder + " has no *.jinja files");
        }
        return templates;
    }
}
