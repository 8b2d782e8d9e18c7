package coop.sahkar.proto;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** The samplers whose order a request can choose, in the default order: llama.cpp's, plus top-a. */
@Internal
public enum SamplerType {
    PENALTIES,
    DRY,
    TOP_N_SIGMA,
    TOP_K,
    TOP_A,
    TYP_P,
    TOP_P,
    MIN_P,
    XTC,
    TEMPERATURE;

    /** Its name in {@code samplers}, on the wire and in llama-server's API. */
    public String wireName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Finds a sampler by any of llama.cpp's spellings, such as {@code Top-K} or {@code temp}. */
    public static Optional<SamplerType> parse(String name) {
        String letters = name.strip().toLowerCase(Locale.ROOT).replaceAll("[-_]", "");
        return switch (letters) {
            case "typ", "typical", "typicalp" -> Optional.of(TYP_P);
            case "nucleus" -> Optional.of(TOP_P);
            case "temp" -> Optional.of(TEMPERATURE);
            default ->
                    Arrays.stream(values())
                            .filter(type -> type.wireName().replace("_", "").equals(letters))
                            .findFirst();
        };
    }

    /** The sampler with this {@link #wireName}, if any. */
    public static Optional<SamplerType> named(String name) {
        return Arrays.stream(values()).filter(type -> type.wireName().equals(name)).findFirst();
    }
}
