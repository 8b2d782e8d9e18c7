package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.List;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * Reads how tokens are to be chosen. What is absent is off; the temperature is then 1, as with
 * OpenAI. Ranges are checked by {@link RequestRules}.
 */
final class SamplingReader {
    /**
     * Stands for a top_p of 0: on the wire 0 means unset. Only the likeliest token passes either.
     */
    private static final float ALMOST_ZERO = 1e-6f;

    /** What programs send that cannot leave the seed out. */
    private static final long ANY_SEED = -1;

    /** The same, as llama.cpp's programs write it. */
    private static final long LLAMA_SEED = 0xFFFF_FFFFL;

    // Spellings of llama-server, vLLM, KoboldCpp and SillyTavern. The first one present counts.
    static final List<String> TYPICAL_P = List.of("typical_p", "typ_p", "typical");
    static final List<String> REPETITION_PENALTY =
            List.of("repetition_penalty", "repeat_penalty", "rep_pen");
    static final List<String> PENALTY_WINDOW =
            List.of("repeat_last_n", "penalty_window", "rep_pen_range", "repetition_penalty_range");
    private static final List<String> SEED = List.of("seed", "sampler_seed");
    private static final List<String> IGNORE_EOS = List.of("ignore_eos", "ban_eos_token");
    private static final List<String> MIN_TOKENS = List.of("min_tokens", "min_length");
    private static final String STOP_TOKENS = "stop_token_ids";

    /** Every known sampling parameter, supported or not. Other API dialects pass all of them on. */
    static final List<String> NAMES =
            Stream.of(
                            List.of("temperature", "do_sample", "top_k", "top_p", "min_p"),
                            List.of("frequency_penalty", "presence_penalty", STOP_TOKENS),
                            TYPICAL_P,
                            REPETITION_PENALTY,
                            PENALTY_WINDOW,
                            SEED,
                            IGNORE_EOS,
                            MIN_TOKENS,
                            ExtendedSamplingReader.NAMES,
                            LogitBiasReader.NAMES,
                            SamplerOrder.NAMES,
                            UnsupportedParameters.SAMPLER_NAMES)
                    .flatMap(List::stream)
                    .toList();

    private SamplingReader() {}

    /**
     * Reads the sampling parameters.
     *
     * @param drawnSeed the seed if the request has none
     * @param adjusted receives the names of parameters that are set but have no effect
     */
    static SamplingMessage read(JsonFields fields, long drawnSeed, List<String> adjusted) {
        String windowName = fields.spelling(PENALTY_WINDOW);
        long window =
                fields.whole(windowName, -1, Limits.MAX_POSITIONS)
                        .orElse(RequestRules.WHOLE_SESSION);
        SamplingMessage.Builder sampling =
                SamplingMessage.newBuilder()
                        .setTemperature(
                                fields.flag("do_sample", true)
                                        ? number(fields, "temperature", 1)
                                        : 0)
                        .setTopK((int) topK(fields))
                        .setTopP(nucleus(fields, "top_p"))
                        .setMinP(number(fields, "min_p", 0))
                        .setTypicalP(nucleus(fields, fields.spelling(TYPICAL_P)))
                        .setRepetitionPenalty(
                                number(fields, fields.spelling(REPETITION_PENALTY), 1))
                        .setFrequencyPenalty(number(fields, "frequency_penalty", 0))
                        .setPresencePenalty(number(fields, "presence_penalty", 0))
                        .setPenaltyWindow((int) window)
                        .setSeed(seed(fields, drawnSeed));
        ExtendedSamplingReader.read(fields, sampling, adjusted);
        if (window == 0 && windowName.equals("repeat_last_n")) { // as in llama.cpp and Ollama
            SamplerOrder.turnOff(SamplerType.PENALTIES, fields, sampling, adjusted);
        }
        SamplerOrder.apply(fields, sampling, adjusted);
        LogitBiasReader.read(fields, sampling);
        readEnds(fields, sampling);
        if (sampling.getExtended().getSerializedSize() == 0) {
            sampling.clearExtended();
        }
        return sampling.build();
    }

    private static long seed(JsonFields fields, long drawnSeed) {
        String name = fields.spelling(SEED);
        JsonNode seed = fields.get(name);
        long asked =
                seed != null
                                && seed.isBigInteger()
                                && seed.bigIntegerValue().bitLength() <= Long.SIZE
                        ? seed.bigIntegerValue().longValue() // drawn from 64 bits without a sign
                        : fields.whole(name, Long.MIN_VALUE, Long.MAX_VALUE).orElse(ANY_SEED);
        return asked == ANY_SEED || asked == LLAMA_SEED ? drawnSeed : asked;
    }

    private static long topK(JsonFields fields) {
        return Math.max(0, fields.whole("top_k", -1, RequestRules.MAX_TOP_K).orElse(0));
    }

    private static float nucleus(JsonFields fields, String name) {
        float value = number(fields, name, 1);
        return value == 0 ? ALMOST_ZERO : value;
    }

    static float number(JsonFields fields, String name, float absent) {
        return (float) fields.number(name).orElse(absent);
    }

    private static void readEnds(JsonFields fields, SamplingMessage.Builder sampling) {
        long least = fields.whole(fields.spelling(MIN_TOKENS), 0, Integer.MAX_VALUE).orElse(0);
        sampling.setMinTokens(
                fields.flag(fields.spelling(IGNORE_EOS))
                        ? Limits.MAX_POSITIONS
                        : (int) Math.min(least, Limits.MAX_POSITIONS));
        JsonNode tokens = fields.get(STOP_TOKENS);
        if (tokens == null) {
            return;
        }
        if (!tokens.isArray() || tokens.size() > Limits.MAX_STOPS) {
            throw new InvalidRequestException(
                    STOP_TOKENS,
                    "%s must be an array of at most %d ids of tokens."
                            .formatted(STOP_TOKENS, Limits.MAX_STOPS));
        }
        for (JsonNode token : tokens) {
            if (!token.isInt() || token.intValue() < 0) {
                throw new InvalidRequestException(
                        STOP_TOKENS, STOP_TOKENS + " must hold ids of tokens.");
            }
            sampling.addStopTokens(token.intValue());
        }
    }
}
