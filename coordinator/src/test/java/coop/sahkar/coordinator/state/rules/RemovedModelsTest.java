package coop.sahkar.coordinator.state.rules;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RemovedModelsTest {
    @ParameterizedTest
    @CsvSource({
        "PUBLISH WITHDRAW, false",
        "PUBLISH WITHDRAW REMOVE_MODEL, true",
        "PUBLISH REMOVE_MODEL, true",
        "REMOVE_MODEL PUBLISH, false",
        "REMOVE_MODEL RESTORE_BACKUP, false",
        "WITHDRAW RESTORE_BACKUP REMOVE_MODEL, false",
        "WITHDRAW RESTORE_BACKUP WITHDRAW REMOVE_MODEL, true",
        "WITHDRAW CANCEL_WITHDRAWAL RESTORE_BACKUP REMOVE_MODEL, true"
    })
    void filesAreDeletedOnlyIfNoLaterDecisionCanBeLost(String actions, boolean deleted) {
        RemovedModels models = new RemovedModels();
        for (String action : actions.split(" ", -1)) {
            models.accept(
                    "{\"action\":\"%s\",\"subject\":\"m\"}"
                            .formatted(RecordEntry.label(RecordEntry.Action.valueOf(action))));
        }

        assertThat(models.ids().contains("m")).isEqualTo(deleted);
    }
}
