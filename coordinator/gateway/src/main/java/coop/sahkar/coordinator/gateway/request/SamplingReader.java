package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Parses the sampling parameters. Absent samplers are disabled, and the temperature defaults to 1,
 * as with OpenAI, until {@link SamplingDefaults} applies. {@link RequestRules} checks the ranges.
 */
public final class SamplingReader {
    /** Replaces a top_p of 0, which means unset on the wire. Both keep only the top token. */
    private static final float ALMOST_ZERO = 1e-6f;

    /** Asks for a random seed; sent by clients that cannot omit the field. */
    private static final long RANDOM_SEED = -1;

    /** llama.cpp's unsigned value for a random seed. */
    private static final long LLAMA_RANDOM_SEED = 0xFFFF_FFFFL;

    // Spellings of llama-server, vLLM, KoboldCpp and SillyTavern. The first one present counts.
    private static final List<String> SEED = List.of("seed", "sampler_seed");
    private static final List<String> IGNORE_EOS = List.of("ignore_eos", "ban_eos_token");
    private static final List<String> MIN_TOKENS = List.of("min_tokens", "min_length");
    private static final String STOP_TOKENS = "stop_token_ids";

    /** Every supported sampling parameter. Other API dialects pass all of them on. */
    public static final List<String> NAMES =
            Stream.of(
                            Stream.of(Parameter.values())
                                    .flatMap(one -> one.names().stream())
                                    .toList(),
                            List.of("do_sample", STOP_TOKENS),
                            SEED,
                            IGNORE_EOS,
                            MIN_TOKENS,
                            ExtendedSamplingReader.NAMES,
                            LogitBiasReader.NAMES,
                            SamplerOrder.NAMES)
                    .flatMap(List::stream)
                    .toList();

    private SamplingReader() {}

    /**
     * Reads the sampling parameters.
     *
     * @param randomSeed the seed if the request has none
     * @param adjusted receives the names of parameters that are set but have no effect
     */
    static SamplingMessage read(JsonFields fields, long randomSeed, List<String> adjusted) {
        SamplingMessage.Builder sampling =
                SamplingMessage.newBuilder().setSeed(seed(fields, randomSeed));
        for (Parameter parameter : Parameter.values()) {
            if (!ExtendedSamplingReader.reads(parameter)) {
                parameter.set(sampling, wireValue(fields, parameter));
            }
        }
        ExtendedSamplingReader.read(fields, sampling, adjusted);
        if (arePenaltiesOff(fields)) {
            SamplerOrder.turnOff(SamplerType.PENALTIES, fields, sampling, adjusted);
        }
        SamplerOrder.apply(fields, sampling, adjusted);
        LogitBiasReader.read(fields, sampling);
        readStopConditions(fields, sampling);
        if (sampling.getExtended().getSerializedSize() == 0) {
            sampling.clearExtended();
        }
        return sampling.build();
    }

    /**
     * Notes what {@link SamplingDefaults} needs: the omitted parameters, and the request's order.
     */
    static void markUnset(JsonFields fields, GenerateRequest.Builder generate) {
        for (DefaultParameter parameter : DefaultParameter.values()) {
            boolean unset =
                    parameter == DefaultParameter.SAMPLERS
                            ? SamplerOrder.NAMES.stream().noneMatch(fields::has)
                            : parameter
                                    .sampling()
                                    .filter(one -> !isSet(one, fields, generate.getSampling()))
                                    .isPresent();
            if (unset) {
                generate.addUnsetSampling(parameter.wireName());
            }
        }
        SamplerOrder.read(fields, new ArrayList<>())
                .forEach(type -> generate.addSamplerOrder(type.wireName()));
    }

    private static boolean isSet(Parameter parameter, JsonFields fields, SamplingMessage sampling) {
        if (parameter.names().stream().anyMatch(fields::has)) {
            return true;
        }
        if (parameter == Parameter.TEMPERATURE) {
            boolean fromBounds =
                    sampling.getExtended().getDynatempRange() > 0
                            && value(fields, Parameter.DYNATEMP_RANGE) <= 0;
            return fromBounds || !fields.flag("do_sample", true);
        }
        return arePenaltiesOff(fields) && SamplerType.PENALTIES.switches().contains(parameter);
    }

    /** As in llama.cpp and Ollama. Under its other names, a window of 0 is the whole session. */
    private static boolean arePenaltiesOff(JsonFields fields) {
        return fields.integer("repeat_last_n", -1, Limits.MAX_POSITIONS).orElse(-1) == 0;
    }

    /**
     * Returns a parameter as its protobuf field has it; other servers also turn some off with -1 or
     * 1.
     */
    private static float wireValue(JsonFields fields, Parameter parameter) {
        return switch (parameter) {
            case TEMPERATURE -> fields.flag("do_sample", true) ? value(fields, parameter) : 0;
            case TOP_K ->
                    Math.max(0, fields.integer("top_k", -1, (long) parameter.max()).orElse(0));
            case TOP_N_SIGMA -> Math.max(0, value(fields, parameter));
            case MIN_KEEP -> value(fields, parameter) > 1 ? value(fields, parameter) : 0;
            default -> wireValue(parameter, value(fields, parameter));
        };
    }

    static float wireValue(Parameter parameter, float value) {
        boolean isMass = parameter == Parameter.TOP_P || parameter == Parameter.TYPICAL_P;
        return isMass && value == 0 ? ALMOST_ZERO : value;
    }

    /** Returns a parameter as the request has it under any name, or else its default. */
    static float value(JsonFields fields, Parameter parameter) {
        String name = fields.firstPresent(parameter.names());
        return parameter.isInteger()
                ? fields.integer(name, (long) parameter.min(), (long) parameter.max())
                        .orElse((long) parameter.defaultValue())
                : (float) fields.number(name).orElse(parameter.defaultValue());
    }

    private static long seed(JsonFields fields, long randomSeed) {
        String name = fields.firstPresent(SEED);
        JsonNode seed = fields.get(name);
        long requested =
                seed != null
                                && seed.isBigInteger()
                                && seed.bigIntegerValue().bitLength() <= Long.SIZE
                        ? seed.bigIntegerValue().longValue() // an unsigned 64-bit seed
                        : fields.integer(name, Long.MIN_VALUE, Long.MAX_VALUE).orElse(RANDOM_SEED);
        return requested == RANDOM_SEED || requested == LLAMA_RANDOM_SEED ? randomSeed : requested;
    }

    private static void readStopConditions(JsonFields fields, SamplingMessage.Builder sampling) {
        long minTokens =
                fields.integer(fields.firstPresent(MIN_TOKENS), 0, Integer.MAX_VALUE).orElse(0);
        sampling.setMinTokens(
                fields.flag(fields.firstPresent(IGNORE_EOS))
                        ? Limits.MAX_POSITIONS
                        : (int) Math.min(minTokens, Limits.MAX_POSITIONS));
        JsonNode tokens = fields.get(STOP_TOKENS);
        if (tokens == null) {
            return;
        }
        if (!tokens.isArray() || tokens.size() > Limits.MAX_STOPS) {
            throw new InvalidRequestException(
                    STOP_TOKENS,
                    "%s must be an array of at most %d token ids."
                            .formatted(STOP_TOKENS, Limits.MAX_STOPS));
        }
        for (JsonNode token : tokens) {
            if (!token.isInt() || token.intValue() < 0) {
                throw new InvalidRequestException(
                        STOP_TOKENS, STOP_TOKENS + " must hold token ids.");
            }
            sampling.addStopTokens(token.intValue());
        }
    }
}
