package coop.sahkar.proto;

import static java.util.stream.Collectors.joining;

import java.math.BigDecimal;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/** The values for the parameters that a request omits. Immutable; every value is valid. */
@Internal
public final class ModelDefaults {
    public static final ModelDefaults NONE = of(Map.of());

    /** The operator's setting, {@code on} or {@code off}, for whether the file's values apply. */
    public static final String FILE = "file";

    /** The pool's setting for a model's {@link ReasoningSupport}; absent for none. */
    public static final String REASONING_SUPPORT = "reasoning_support";

    /**
     * The pool's setting for a model that has llama-server's reasoning defaults. Models that older
     * releases published lack it, and keep their templates' own.
     */
    public static final String AUTO_REASONING = "auto_reasoning";

    private final Map<DefaultParameter, String> values;

    private ModelDefaults(Map<DefaultParameter, String> values) {
        this.values = Collections.unmodifiableMap(values);
    }

    /** Reads values by name. Skips unknown names, which a newer release may have set. */
    public static ModelDefaults of(Map<String, String> texts) {
        Map<DefaultParameter, String> values = new EnumMap<>(DefaultParameter.class);
        texts.forEach((name, text) ->
                DefaultParameter.named(name)
                        .ifPresent(parameter ->
                                parameter
                                        .normalize(text)
                                        .ifPresent(value -> values.put(parameter, value))));
        return new ModelDefaults(values);
    }

    /** Reads the form of {@link #toString}. */
    public static ModelDefaults parse(String text) {
        return of(pairs(text));
    }

    /** Returns the changes with which an operator removes every default, including the file's. */
    public static Map<String, String> removeAll() {
        Map<String, String> changes = new LinkedHashMap<>(Map.of(FILE, "off"));
        Arrays.stream(DefaultParameter.values()).forEach(one -> changes.put(one.wireName(), ""));
        return changes;
    }

    /** Splits {@code name=value} pairs that are separated by spaces. */
    public static Map<String, String> pairs(String text) {
        Map<String, String> pairs = new LinkedHashMap<>();
        for (String pair : text.split(" ", -1)) {
            int equals = pair.indexOf('=');
            if (equals > 0) {
                pairs.put(pair.substring(0, equals), pair.substring(equals + 1));
            }
        }
        return pairs;
    }

    /** Returns the support that a model's settings state. */
    public static ReasoningSupport reasoningSupport(Map<String, String> settings) {
        return ReasoningSupport.named(settings.getOrDefault(REASONING_SUPPORT, ""))
                .orElse(ReasoningSupport.NONE);
    }

    /** The reverse of {@link #pairs}. */
    public static String join(Map<String, String> pairs) {
        return pairs.entrySet().stream()
                .map(pair -> pair.getKey() + "=" + pair.getValue())
                .collect(joining(" "));
    }

    /** The canonical texts, in the order of the parameters. */
    public Map<DefaultParameter, String> values() {
        return values;
    }

    public Map<String, String> byName() {
        Map<String, String> texts = new LinkedHashMap<>();
        values.forEach((parameter, value) -> texts.put(parameter.wireName(), value));
        return texts;
    }

    /** Like {@link #byName}, with the types that a JSON request has. */
    public Map<String, Object> toJson() {
        Map<String, Object> json = new LinkedHashMap<>();
        values.forEach((parameter, value) ->
                json.put(
                        parameter.wireName(),
                        switch (parameter) {
                            case SAMPLERS -> List.of(value.split(";", -1));
                            case ENABLE_THINKING -> Boolean.valueOf(value);
                            default -> new BigDecimal(value);
                        }));
        return json;
    }

    /** The sampler order; empty if there is none. */
    public List<SamplerType> samplers() {
        return Arrays.stream(values.getOrDefault(DefaultParameter.SAMPLERS, "").split(";", -1))
                .flatMap(name -> SamplerType.named(name).stream())
                .toList();
    }

    /** Returns these values, and the fallback's for the other parameters. */
    public ModelDefaults orElse(ModelDefaults fallback) {
        Map<DefaultParameter, String> merged = new EnumMap<>(DefaultParameter.class);
        merged.putAll(fallback.values);
        merged.putAll(values);
        return new ModelDefaults(merged);
    }

    public ModelDefaults filter(Predicate<DefaultParameter> keep) {
        Map<DefaultParameter, String> kept = new EnumMap<>(DefaultParameter.class);
        kept.putAll(values);
        kept.keySet().removeIf(keep.negate());
        return new ModelDefaults(kept);
    }

    public boolean isEmpty() {
        return values.isEmpty();
    }

    /** Returns text such as {@code temperature=0.6 top_k=20}. */
    @Override
    public String toString() {
        return join(byName());
    }
}
