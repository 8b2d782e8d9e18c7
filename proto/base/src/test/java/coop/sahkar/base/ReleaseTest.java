package coop.sahkar.base;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ReleaseTest {
    @ParameterizedTest
    @CsvSource({
        "0.2.0+202601010000.aa, 0.1.0, true",
        "0.3.0, 0.2.0+202612311457.05dcc733, true",
        "0.10.0+202501010000.aa, 0.9.3+202601010000.bb, true",
        "0.2.0+202601010001.aa, 0.2.0+202601010000.bb.dirty, true",
        "0.2.0+202601010000.aa, 0.2.0+202601010000.bb, false",
        "0.2.0+202601010000.aa, 0.2.0+unknown, false",
        "0.2.0, development, false",
        "9.9.9 <b>, 0.1.0, false",
        "0.2.0, '', false"
    })
    void releasesAreOrderedByVersionAndThenByTime(String first, String second, boolean newer) {
        assertThat(new Release(first).isNewerThan(new Release(second))).isEqualTo(newer);
        assertThat(new Release(second).isNewerThan(new Release(first))).isFalse();
    }

    @Test
    void aNameHasAVersionAndPerhapsABuildId() {
        assertThat(new Release("0.2.0+202601010000.aa"))
                .returns("0.2.0", Release::version)
                .returns("202601010000.aa", Release::buildId);
        assertThat(new Release("0.1.0"))
                .returns("0.1.0", Release::version)
                .returns("", Release::buildId);
    }
}
