package coop.sahkar.model.capacity;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataValue;
import java.util.Map;
import java.util.TreeMap;

/**
 * What a model's GGUF metadata tells people about it.
 *
 * @param licence empty if it states none
 * @param sampling the recommended values, by their names in requests
 */
public record ModelCard(String licence, Map<String, Double> sampling) {
    private static final int MAX_LICENCE_CHARS = 80;
    private static final Map<String, String> SAMPLING_KEYS =
            Map.of(
                    "general.sampling.temp",
                    "temperature",
                    "general.sampling.top_k",
                    "top_k",
                    "general.sampling.top_p",
                    "top_p",
                    "general.sampling.min_p",
                    "min_p");

    /** Reads {@code Manifest.metadata}. Workers refuse damaged metadata, whose card is empty. */
    public static ModelCard of(byte[] encoded) {
        try {
            return of(Metadata.decode(encoded, "the manifest"));
        } catch (GgufException _) {
            return new ModelCard("", Map.of());
        }
    }

    public static ModelCard of(Metadata metadata) {
        Map<String, Double> sampling = new TreeMap<>();
        SAMPLING_KEYS.forEach((key, name) ->
                metadata.value(key)
                        .map(ModelCard::number)
                        .filter(value -> Double.isFinite(value) && value >= 0)
                        .ifPresent(value -> sampling.put(name, value)));
        String licence = metadata.text("general.license").orElse("");
        return new ModelCard(
                licence.length() <= MAX_LICENCE_CHARS ? licence.replaceAll("\\p{C}", " ") : "",
                sampling);
    }

    /** A float gives its shortest decimal, so that 0.6 does not become 0.6000000238. */
    private static double number(MetadataValue value) {
        return switch (value) {
            case MetadataValue.IntValue integer -> integer.value();
            case MetadataValue.FloatValue real ->
                    Double.parseDouble(Float.toString((float) real.value()));
            default -> Double.NaN;
        };
    }
}
