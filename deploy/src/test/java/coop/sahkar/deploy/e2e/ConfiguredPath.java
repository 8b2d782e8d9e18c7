package coop.sahkar.deploy.e2e;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;

/** Locates an optional test resource that not every machine has. */
public final class ConfiguredPath {
    private ConfiguredPath() {}

    /** Returns the distribution of the baseline release, or skips the test. */
    static Path releasedOrSkip(String untested) {
        return orSkip(
                "sahkar.test.released",
                "the distribution that deploy/src/test/released/build.sh makes",
                untested);
    }

    /**
     * Returns the path in a system property, or in the environment variable of the same name with
     * underscores. Skips the test if neither is set.
     *
     * @param kind describes the file that is needed
     * @param untested what a skip leaves untested
     */
    public static Path orSkip(String property, String kind, String untested) {
        String named = System.getProperty(property, System.getenv(property.replace('.', '_')));
        assumeTrue(
                named != null,
                "%s; specify %s in the property %s, see docs/internals/hacking.md"
                        .formatted(untested, kind, property));
        return Path.of(named);
    }
}
