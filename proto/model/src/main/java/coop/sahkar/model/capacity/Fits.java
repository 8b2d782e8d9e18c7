package coop.sahkar.model.capacity;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.ModelFit;
import java.util.LinkedHashMap;
import java.util.Map;

/** Formats a {@link ModelFit}. */
public final class Fits {
    private Fits() {}

    public static String verdict(ModelFit fit) {
        String missing = ByteSizes.formatRoundedUp(fit.getMissingBytes());
        if (fit.getContextTokens() == 0) {
            return fit.getMemorySuffices() ? "does not fit" : "needs %s more".formatted(missing);
        }
        if (fit.getContextTokens() < fit.getWantedContext()) {
            return "fits; %d need %s more".formatted(fit.getWantedContext(), missing);
        }
        return fit.getHasSpare() ? "fits with a spare" : "fits";
    }

    /**
     * Returns a row for JSON, where {@code missing_bytes} is 0 for a model that fits with any
     * context.
     */
    public static Map<String, Object> fields(ModelFit fit) {
        boolean fits = fit.getContextTokens() > 0;
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("name", fit.getName());
        fields.put("reference", fit.getReference());
        fields.put("file_bytes", fit.getFileBytes());
        fields.put("licence", fit.getLicence());
        fields.put("context_length", fit.getTrainedContext());
        fields.put("wanted_context", fit.getWantedContext());
        fields.put("planned_context", fit.getContextTokens());
        fields.put("fits", fits);
        fields.put("needed_bytes", fit.getNeededBytes());
        fields.put("missing_bytes", fits ? 0 : fit.getMissingBytes());
        fields.put("context_missing_bytes", fits ? fit.getMissingBytes() : 0);
        fields.put("memory_suffices", fit.getMemorySuffices());
        fields.put("shortfall", fit.getShortfall());
        fields.put("added_donors", fit.getAddedDonors());
        fields.put("has_spare", fit.getHasSpare());
        fields.put(
                "estimated_tokens_per_second",
                Math.round(fit.getTokensPerSecond() * 1_000) / 1_000.0);
        fields.put("draft_model", fit.getDraftModel());
        fields.put("added_draft_bytes", fit.getAddedDraftBytes());
        fields.put("added_draft_licence", fit.getAddedDraftLicence());
        fields.put("first_turn_tokens", fit.getFirstTurnTokens());
        fields.put("first_turn_seconds", (long) Math.ceil(fit.getFirstTurnSeconds()));
        fields.put("turn_prompt_tokens", fit.getTurnPromptTokens());
        fields.put("turn_response_tokens", fit.getTurnResponseTokens());
        fields.put("turn_seconds", Math.round(fit.getTurnSeconds() * 1_000) / 1_000.0);
        fields.put("download_seconds", (long) Math.ceil(fit.getDownloadSeconds()));
        fields.put("hours_per_week", fit.getHoursPerWeek());
        return fields;
    }
}
