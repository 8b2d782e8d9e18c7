package coop.sahkar.proto;

import static coop.sahkar.proto.Limits.MAX_POSITIONS;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.SamplingMessageOrBuilder;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The table of samplers and of their {@linkplain Parameter parameters}. Parsing, ranges, model
 * defaults, the conversion to protobuf and the table in docs/api.md follow from it.
 *
 * <p>The samplers are in their default order: llama.cpp's, plus top-a.
 */
@Internal
public enum SamplerType {
    PENALTIES("e"),
    DRY("d"),
    TOP_N_SIGMA("s"),
    TOP_K("k"),
    TOP_A(""),
    TYP_P("y", "typ", "typical", "typicalp"),
    TOP_P("p", "nucleus"),
    MIN_P("m"),
    XTC("x"),
    TEMPERATURE("t", "temp");

    /**
     * A numeric parameter: its sampler, its values, and the names that llama-server, vLLM,
     * KoboldCpp and SillyTavern have for it. Its own name is also that of its field in {@link
     * SamplingMessage} or {@link ExtendedSamplingMessage}.
     */
    public enum Parameter {
        REPETITION_PENALTY(
                PENALTIES, number(0.01f, 10).offAt(1).zeroIsUnset(), "repeat_penalty", "rep_pen"),
        FREQUENCY_PENALTY(PENALTIES, number(-2, 2).offAt(0)),
        PRESENCE_PENALTY(PENALTIES, number(-2, 2).offAt(0)),
        PENALTY_WINDOW(
                PENALTIES,
                whole(-1, MAX_POSITIONS).byDefault(-1).zeroIsUnset(),
                "repeat_last_n",
                "penalty_window",
                "rep_pen_range",
                "repetition_penalty_range"),
        DRY_MULTIPLIER(DRY, number(0, 100).offAt(0)),
        DRY_BASE(DRY, number(1, 100).byDefault(1.75f)),
        DRY_ALLOWED_LENGTH(DRY, whole(0, Limits.MAX_DRY_REPEAT_TOKENS).byDefault(2)),
        DRY_PENALTY_LAST_N(DRY, whole(-1, MAX_POSITIONS).byDefault(-1), "dry_range"),
        TOP_N_SIGMA(SamplerType.TOP_N_SIGMA, number(0, 100).offAt(0), "nsigma", "top_nsigma"),
        TOP_K(SamplerType.TOP_K, whole(0, MAX_TOKENS).offAt(0)),
        TOP_A(SamplerType.TOP_A, number(0, 1).offAt(0)),
        TYPICAL_P(TYP_P, number(0, 1).offAt(1).zeroIsUnset(), "typ_p", "typical"),
        TOP_P(SamplerType.TOP_P, number(0, 1).offAt(1).zeroIsUnset()),
        MIN_P(SamplerType.MIN_P, number(0, 1).offAt(0)),
        XTC_PROBABILITY(XTC, number(0, 1).offAt(0)),
        XTC_THRESHOLD(XTC, number(0, 1).byDefault(0.1f)),
        TEMPERATURE(SamplerType.TEMPERATURE, number(0, 5).offAt(1)),
        DYNATEMP_RANGE(SamplerType.TEMPERATURE, number(0, 5).offAt(0)),
        DYNATEMP_EXPONENT(SamplerType.TEMPERATURE, number(0, 100).byDefault(1), "dynatemp_exp"),
        /** Shared by the samplers that truncate. */
        MIN_KEEP(null, whole(0, MAX_TOKENS).byDefault(0));

        private final @Nullable SamplerType sampler;

        @SuppressWarnings("ImmutableEnumChecker") // a record of primitives
        private final Values values;

        private final String wireName;

        @SuppressWarnings("ImmutableEnumChecker") // an unmodifiable list
        private final List<String> names;

        Parameter(@Nullable SamplerType sampler, Values values, String... aliases) {
            this.sampler = sampler;
            this.values = values;
            this.wireName = name().toLowerCase(Locale.ROOT);
            this.names =
                    List.of(aliases).contains(wireName)
                            ? List.of(aliases)
                            : Stream.concat(Stream.of(wireName), Stream.of(aliases)).toList();
        }

        public Optional<SamplerType> sampler() {
            return Optional.ofNullable(sampler);
        }

        /**
         * All its names, of which the first in a request counts. Its own leads, unless its row
         * lists it later.
         */
        public List<String> names() {
            return names;
        }

        public String wireName() {
            return wireName;
        }

        /** Its name in the APIs of llama-server and Ollama. */
        public String llamaName() {
            return switch (this) {
                case REPETITION_PENALTY -> "repeat_penalty";
                case PENALTY_WINDOW -> "repeat_last_n";
                default -> wireName();
            };
        }

        public float min() {
            return values.min;
        }

        public float max() {
            return values.max;
        }

        public boolean isInteger() {
            return values.integer;
        }

        public float defaultValue() {
            return values.defaultValue;
        }

        /** True if any value but the default turns its sampler on. */
        public boolean isSwitch() {
            return values.isSwitch;
        }

        /** Returns the value of its field. */
        public float get(SamplingMessageOrBuilder sampling) {
            MessageOrBuilder owner = isExtended() ? sampling.getExtendedOrBuilder() : sampling;
            return ((Number) owner.getField(field(owner))).floatValue();
        }

        /** What a field of 0 stands for. */
        public float unsetValue() {
            return values.unsetAtZero ? defaultValue() : 0;
        }

        public void set(SamplingMessage.Builder sampling, float value) {
            Message.Builder owner = isExtended() ? sampling.getExtendedBuilder() : sampling;
            owner.setField(field(owner), isInteger() ? (Object) (int) value : (Object) value);
        }

        private boolean isExtended() {
            return SamplingMessage.getDescriptor().findFieldByName(wireName()) == null;
        }

        private FieldDescriptor field(MessageOrBuilder owner) {
            return owner.getDescriptorForType().findFieldByName(wireName());
        }
    }

    /** The range and the default of a parameter. */
    private record Values(
            float min,
            float max,
            boolean integer,
            float defaultValue,
            boolean isSwitch,
            boolean unsetAtZero) {
        Values byDefault(float value) {
            return new Values(min, max, integer, value, false, unsetAtZero);
        }

        Values offAt(float value) {
            return new Values(min, max, integer, value, true, unsetAtZero);
        }

        Values zeroIsUnset() {
            return new Values(min, max, integer, defaultValue, isSwitch, true);
        }
    }

    /** Larger than any vocabulary. */
    private static final int MAX_TOKENS = 1 << 24;

    private final String letter;

    @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable
    private final List<String> aliases;

    SamplerType(String letter, String... aliases) {
        this.letter = letter;
        this.aliases = List.of(aliases);
    }

    private static Values number(float min, float max) {
        return new Values(min, max, false, 0, false, false);
    }

    private static Values whole(int min, int max) {
        return new Values(min, max, true, 0, false, false);
    }

    /** Its name in {@code samplers}, on the wire and in llama-server's API. */
    public String wireName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Its letter in llama.cpp's short form of the order; empty if llama.cpp lacks it. */
    public String letter() {
        return letter;
    }

    /** The parameters that turn it on. */
    public List<Parameter> switches() {
        return Arrays.stream(Parameter.values())
                .filter(parameter -> parameter.sampler == this && parameter.isSwitch())
                .toList();
    }

    public boolean isOn(ToDoubleFunction<Parameter> values) {
        return switches().stream()
                .anyMatch(parameter -> values.applyAsDouble(parameter) != parameter.defaultValue());
    }

    public boolean isOn(SamplingMessageOrBuilder sampling) {
        return isOn(parameter -> parameter.get(sampling));
    }

    /** Finds a sampler by any of llama.cpp's spellings, such as {@code Top-K} or {@code temp}. */
    public static Optional<SamplerType> parse(String name) {
        String letters = name.strip().toLowerCase(Locale.ROOT).replaceAll("[-_]", "");
        return Arrays.stream(values())
                .filter(type ->
                        type.wireName().replace("_", "").equals(letters)
                                || type.aliases.contains(letters))
                .findFirst();
    }

    /** The sampler with this {@link #wireName}, if any. */
    public static Optional<SamplerType> named(String name) {
        return Arrays.stream(values()).filter(type -> type.wireName().equals(name)).findFirst();
    }
}
