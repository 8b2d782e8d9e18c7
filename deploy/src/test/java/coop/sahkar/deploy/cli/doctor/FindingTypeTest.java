package coop.sahkar.deploy.cli.doctor;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.page.PageFiles;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.EnumSet;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;

class FindingTypeTest {
    /** Finding types whose whole message is a parameter, so there is nothing to translate. */
    private static final Set<FindingType> REASON_ONLY =
            EnumSet.of(FindingType.UNREADABLE, FindingType.UNANSWERED);

    @Test
    void theBrowserPagesHaveATextForEveryFindingOnACoordinatorsMachine() throws Exception {
        String pageTexts;
        try (InputStream stream =
                Objects.requireNonNull(PageFiles.class.getResourceAsStream("translations.js"))) {
            pageTexts = new String(stream.readAllBytes(), StandardCharsets.UTF_8);
        }
        Set<FindingType> shown = EnumSet.complementOf(EnumSet.copyOf(REASON_ONLY));
        shown.removeIf(type -> type.scope() != Finding.Scope.MACHINE);
        assertThat(shown)
                .isNotEmpty()
                .allSatisfy(
                        type -> assertThat(pageTexts).contains(" finding_" + type.code() + ": "));
    }
}
