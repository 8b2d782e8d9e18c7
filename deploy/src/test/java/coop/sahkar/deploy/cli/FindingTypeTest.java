package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.page.PageFiles;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.EnumSet;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;

class FindingTypeTest {
    /** Their whole sentence is a value. */
    private static final Set<FindingType> ONLY_A_REASON =
            EnumSet.of(FindingType.UNREADABLE, FindingType.UNANSWERED);

    @Test
    void theBrowserPagesKnowWhateverIsFoundOnACoordinatorsMachine() throws Exception {
        String words;
        try (InputStream stream =
                Objects.requireNonNull(PageFiles.class.getResourceAsStream("words.js"))) {
            words = new String(stream.readAllBytes(), StandardCharsets.UTF_8);
        }
        Set<FindingType> shown = EnumSet.complementOf(EnumSet.copyOf(ONLY_A_REASON));
        shown.removeIf(fault -> fault.scope() == Finding.Scope.POOL);
        assertThat(shown)
                .isNotEmpty()
                .allSatisfy(fault -> assertThat(words).contains(" finding_" + fault.code() + ": "));
    }
}
