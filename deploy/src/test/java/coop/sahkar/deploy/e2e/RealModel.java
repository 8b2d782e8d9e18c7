package coop.sahkar.deploy.e2e;

import java.nio.file.Path;

/** Locates a real model for tests that need more than the bundled one. */
public final class RealModel {
    private static final String FILE = "sahkar.test.model";

    private RealModel() {}

    /**
     * Returns the configured GGUF file, or skips the test if there is none.
     *
     * @param untested what a skip leaves untested
     */
    public static Path orSkip(String untested) {
        return ConfiguredPath.orSkip(FILE, "a GGUF file", untested);
    }
}
