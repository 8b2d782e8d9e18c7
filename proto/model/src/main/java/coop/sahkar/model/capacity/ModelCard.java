package coop.sahkar.model.capacity;

import coop.sahkar.model.gguf.GgufException;
import coop.sahkar.model.gguf.Metadata;
import coop.sahkar.model.gguf.MetadataValue;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.SamplerType;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * What a model's GGUF metadata tells people about it.
 *
 * @param licence empty if it states none
 * @param sampling the valid values of the {@code general.sampling} keys that llama-server reads
 * @param unapplied the other ones, each as its key and the reason
 */
public record ModelCard(String licence, ModelDefaults sampling, List<String> unapplied) {
    private static final int MAX_LICENCE_CHARS = 80;
    private static final String PREFIX = "general.sampling.";
    private static final String SEQUENCE = "sequence";
    private static final String PENALTY = "penalty_repeat";
    private static final String WINDOW = "penalty_last_n";
    private static final List<String> KEYS =
            List.of(
                    "temp",
                    "top_k",
                    "top_p",
                    "min_p",
                    "xtc_probability",
                    "xtc_threshold",
                    PENALTY,
                    WINDOW,
                    SEQUENCE);

    /** The window for which authors choose a repetition penalty: llama.cpp's default. */
    private static final String DEFAULT_WINDOW = "64";

    /** Reads {@code Manifest.metadata}. Workers refuse damaged metadata, whose card is empty. */
    public static ModelCard of(byte[] encoded) {
        try {
            return of(Metadata.decode(encoded, "the manifest"));
        } catch (GgufException _) {
            return new ModelCard("", ModelDefaults.NONE, List.of());
        }
    }

    public static ModelCard of(Metadata metadata) {
        List<String> unapplied = new ArrayList<>();
        ModelDefaults sampling = sampling(metadata, unapplied);
        String licence = metadata.text("general.license").orElse("");
        return new ModelCard(
                licence.length() <= MAX_LICENCE_CHARS ? licence.replaceAll("\\p{C}", " ") : "",
                sampling,
                List.copyOf(unapplied));
    }

    private static ModelDefaults sampling(Metadata metadata, List<String> unapplied) {
        Map<String, String> values = new HashMap<>();
        boolean penaltyIsOff = text(metadata, WINDOW).filter(ModelCard::isZero).isPresent();
        for (String key : KEYS) {
            String text = text(metadata, key).orElse(null);
            if (text == null || (penaltyIsOff && List.of(PENALTY, WINDOW).contains(key))) {
                continue;
            }
            DefaultParameter parameter = DefaultParameter.named(key).orElseThrow();
            Optional<String> value = parameter.normalize(text);
            if (value.isEmpty()) {
                boolean sequence = key.equals(SEQUENCE);
                value = sequence ? parameter.normalize(knownSamplers(text)) : value;
                unapplied.add(
                        value.isPresent()
                                ? "the unsupported or repeated samplers in " + PREFIX + key
                                : "%s%s (must be %s)".formatted(PREFIX, key, parameter.range()));
            }
            value.ifPresent(valid -> values.put(key, valid));
        }
        if (!values.getOrDefault(PENALTY, "1").equals("1")) {
            values.putIfAbsent(WINDOW, DEFAULT_WINDOW);
        }
        if (text(metadata, "mirostat").filter(mode -> !isZero(mode)).isPresent()) {
            unapplied.add(PREFIX + "mirostat, with its tau and eta (not supported)");
        }
        return ModelDefaults.of(values);
    }

    /** Skips unknown names, as llama-server does. */
    private static String knownSamplers(String sequence) {
        return Arrays.stream(sequence.split(";", -1))
                .flatMap(name -> SamplerType.parse(name).stream())
                .distinct()
                .map(SamplerType::wireName)
                .collect(Collectors.joining(";"));
    }

    private static boolean isZero(String text) {
        return text.matches("0(\\.0)?");
    }

    /** Like llama-server, reads a value of any type as text. A float gives its shortest decimal. */
    private static Optional<String> text(Metadata metadata, String key) {
        return metadata.value(PREFIX + key)
                .map(value ->
                        switch (value) {
                            case MetadataValue.IntValue integer -> Long.toString(integer.value());
                            case MetadataValue.FloatValue real ->
                                    Float.toString((float) real.value());
                            case MetadataValue.StringValue string -> string.value();
                            default -> "";
                        });
    }
}
