package coop.sahkar.deploy.e2e;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;

/** For tests that want something which not every machine has. */
final class NamedPath {
    private NamedPath() {}

    /**
     * What the property names, or the variable of the same name with underscores. Skips a test,
     * aloud, where nothing is named.
     *
     * @param kind of what must be named
     * @param what is not tested then
     */
    static Path orSkip(String property, String kind, String what) {
        String named = System.getProperty(property, System.getenv(property.replace('.', '_')));
        assumeTrue(
                named != null,
                "%s; specify %s in the property %s, see docs/internals/hacking.md"
                        .formatted(what, kind, property));
        return Path.of(named);
    }
}
