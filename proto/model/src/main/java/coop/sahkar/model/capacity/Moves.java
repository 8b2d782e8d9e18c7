package coop.sahkar.model.capacity;

import coop.sahkar.proto.SpokenTime;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelMove;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Describes the changes of placement that are under way, as text and as JSON. */
public final class Moves {

    private Moves() {}

    /** Empty if the model is on its target, or its explanation already tells of its load. */
    public static Optional<String> describe(ModelCoverage model) {
        ModelMove move = model.getMove();
        if (isRefused(model)) {
            return Optional.of("Its next placement is refused as unsafe; see 'sahkar doctor'.");
        }
        if (!model.hasMove() || (model.getMissingCount() > 0 && move.getMaxWaitMillis() == 0)) {
            return Optional.empty();
        }
        String goal =
                switch (move.getGoal()) {
                    case "service" -> "Placing its layers";
                    case "context" -> "Moving to a longer context";
                    case "speed" -> "Moving to a faster layout";
                    case "spares" -> "Adding spare copies";
                    case "unload" -> "Unloading";
                    default -> "Changing its layout";
                };
        String state =
                switch (move.getState()) {
                    case "downloading" -> "workers are downloading layers";
                    case "loading" -> "workers are loading layers";
                    case "responses" -> "waiting for running responses to end";
                    case "cached_chats" ->
                            "waiting until its long chats have been idle for five minutes";
                    case "absent_worker" -> "waiting for an absent worker to return";
                    case "other_model" -> "waiting for memory that another model uses";
                    default -> "waiting";
                };
        long millis = move.getMaxWaitMillis();
        return Optional.of(
                goal
                        + ": "
                        + state
                        + (millis == 0 ? "." : " (at most " + SpokenTime.of(millis) + " more)."));
    }

    /** True if the model's move is blocked, because the planner's safety check fails. */
    public static boolean isRefused(ModelCoverage model) {
        return model.getMove().getState().equals("refused");
    }

    /** Returns the JSON fields of a model's move; null if it has none. */
    public static @Nullable Map<String, Object> fields(ModelCoverage model) {
        if (!model.hasMove()) {
            return null;
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("goal", model.getMove().getGoal());
        fields.put("state", model.getMove().getState());
        fields.put("max_wait_seconds", (model.getMove().getMaxWaitMillis() + 999) / 1_000);
        return fields;
    }
}
