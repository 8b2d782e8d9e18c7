package coop.sahkar.model.capacity;

import coop.sahkar.proto.ByteSizes;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * How a model fits into a pool.
 *
 * @param missingBytes the memory that donors must add; 0 if it fits
 * @param hasSpare whether it still fits after the loss of any one machine
 * @param tokensPerSecond the estimated speed of one response; 0 if it does not fit
 * @param hoursPerWeek the hours in which the donors' schedules provide the memory
 */
public record Fit(long missingBytes, boolean hasSpare, double tokensPerSecond, int hoursPerWeek) {
    public String verdict() {
        return missingBytes > 0
                ? "needs %s more".formatted(ByteSizes.formatRoundedUp(missingBytes))
                : hasSpare ? "fits with a spare" : "fits";
    }

    /** Returns a model's row for JSON. */
    public Map<String, Object> fields(Candidate model) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("name", model.name());
        fields.put("reference", model.reference());
        fields.put("file_bytes", model.fileBytes());
        fields.put("licence", model.licence());
        fields.put("context_length", model.contextLength());
        fields.put("needed_bytes", model.size().neededBytes());
        fields.put("missing_bytes", missingBytes);
        fields.put("has_spare", hasSpare);
        fields.put("estimated_tokens_per_second", Math.round(tokensPerSecond * 10) / 10.0);
        fields.put("hours_per_week", hoursPerWeek);
        return fields;
    }
}
