package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.state.FeatureLevel;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * Keeps checks of the levels that every serving pool has out of the main code. It reads the
 * sources, because the compiler inlines constants.
 */
class BaselineTest {
    /** The replicated state and the readers of stored data, for which levels are a data format. */
    private static final Pattern STORED_DATA =
            Pattern.compile(
                    "governance/verifier/.*|.*/coordinator/(state/.*|log/.*|BackupRestorer\\.java)");

    @Test
    void onlyStoredDataNamesALevelUpToTheBaseline() throws IllegalAccessException {
        Pattern check =
                Pattern.compile(
                        "\\bFeatureLevel\\s*\\.(%s)\\b|\\b(hasMemberRights|managesGuests)\\b"
                                .formatted(String.join("|", levelsUpToTheBaseline())));
        assertThat(SourceTree.javaFiles())
                .filteredOn(path -> SourceTree.relative(path).contains("/src/main/"))
                .filteredOn(path -> !STORED_DATA.matcher(SourceTree.relative(path)).matches())
                .filteredOn(path -> check.matcher(SourceTree.read(path)).find())
                .map(path -> path.getFileName().toString())
                .as("files that check a level up to FeatureLevel.BASELINE; delete the check")
                .isEmpty();
    }

    private static List<String> levelsUpToTheBaseline() throws IllegalAccessException {
        List<String> names = new ArrayList<>();
        for (Field field : FeatureLevel.class.getFields()) {
            if (field.getInt(null) <= FeatureLevel.BASELINE) {
                names.add(field.getName());
            }
        }
        names.removeAll(List.of("BASELINE", "SUPPORTED"));
        return names;
    }
}
