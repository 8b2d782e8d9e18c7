package coop.sahkar.coordinator.state.rules;

import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Finds the models that were removed on purpose, in the entries of the public record. That a state
 * lacks a model proves nothing: it may come from an older backup, and workers may hold the only
 * copy. Not thread-safe.
 */
public final class RemovedModels {
    private static final JsonMapper JSON = new JsonMapper();

    private final Set<String> removed = new TreeSet<>();
    private final Set<String> scheduled = new TreeSet<>();

    /** Withdrawals that a restore has brought back, and that may have been cancelled since. */
    private final Set<String> restored = new TreeSet<>();

    /** Reads the record's next entry. */
    public void accept(String entry) {
        if (!entry.contains("\"action\"")) {
            return;
        }
        JsonNode fields = JSON.readTree(entry);
        String modelId = fields.path("subject").asString("");
        switch (fields.path("action").asString("")) {
            case "publish", "add_draft_model", "cancel_withdrawal" ->
                    List.of(removed, scheduled, restored).forEach(ids -> ids.remove(modelId));
            case "withdraw" -> {
                scheduled.add(modelId);
                restored.remove(modelId);
            }
            case "remove_model" -> {
                scheduled.remove(modelId);
                if (!restored.remove(modelId)) {
                    removed.add(modelId);
                }
            }
            case "restore_backup" -> {
                removed.clear();
                restored.addAll(scheduled);
            }
            default -> {}
        }
    }

    /** Returns the models' ids. */
    public Set<String> ids() {
        return new TreeSet<>(removed);
    }
}
