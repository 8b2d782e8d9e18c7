package coop.sahkar.testing;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;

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
}
