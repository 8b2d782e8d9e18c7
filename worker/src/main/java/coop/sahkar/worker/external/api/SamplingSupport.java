package coop.sahkar.worker.external.api;

import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.stage.Sampling;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import tools.jackson.databind.node.ObjectNode;

/**
 * What an engine can apply of a request's {@link Sampling}.
 *
 * @param parameters the numeric parameters that it applies
 * @param names its name for each of them
 */
record SamplingSupport(
        Set<Parameter> parameters, Function<Parameter, String> names, Set<Feature> features) {
    /** What a request can need besides numeric parameters. */
    enum Feature {
        CONTROL_TOKENS,
        SAMPLER_ORDER,
        LOGIT_BIAS,
        LOGPROBS,
        GRAMMAR,
        /** A grammar for which the request has a JSON schema. */
        SCHEMA,
        MIN_TOKENS,
        /** A minimum length that is also the maximum. */
        IGNORE_EOS
    }

    Optional<String> unsupported(CompletionRequest request) {
        Sampling sampling = request.sampling();
        for (Parameter parameter : Parameter.values()) {
            if (!parameters.contains(parameter)
                    && effectiveValue(sampling, parameter) != parameter.defaultValue()) {
                return Optional.of(parameter.names().getFirst());
            }
        }
        List<SamplerType> order = activeSamplers(sampling);
        if (!has(Feature.SAMPLER_ORDER) && !order.equals(order.stream().sorted().toList())) {
            return Optional.of("samplers");
        }
        if (!has(Feature.LOGIT_BIAS) && !sampling.logitBias().isEmpty()) {
            return Optional.of("logit_bias");
        }
        if (!has(Feature.LOGPROBS) && sampling.logprobs() > 0) {
            return Optional.of("logprobs");
        }
        if (!has(Feature.GRAMMAR) && !sampling.grammar().isEmpty()) {
            if (request.schema().isEmpty()) {
                return Optional.of("grammar");
            }
            if (!has(Feature.SCHEMA) || !OllamaSchemas.isEnforced(request.schema())) {
                return Optional.of("response_format");
            }
        }
        boolean appliesMinTokens =
                has(Feature.MIN_TOKENS) || (has(Feature.IGNORE_EOS) && ignoresEos(request));
        return sampling.stop().minTokens() > 0 && !appliesMinTokens
                ? Optional.of("min_tokens")
                : Optional.empty();
    }

    private boolean has(Feature feature) {
        return features.contains(feature);
    }

    static boolean ignoresEos(CompletionRequest request) {
        return request.sampling().stop().minTokens() >= request.maxTokens()
                && request.sampling().grammar().isEmpty();
    }

    /** Returns the seed and every parameter, even if off, so that no engine default applies. */
    ObjectNode toJson(Sampling sampling, int contextLength) {
        ObjectNode json = EngineHttp.JSON.createObjectNode();
        // 31 bits fit every engine, and exclude the values that ask for a random seed.
        json.put("seed", Long.hashCode(sampling.seed()) & Integer.MAX_VALUE);
        for (Parameter parameter : parameters) {
            String name = names.apply(parameter);
            float value = effectiveValue(sampling, parameter);
            if (parameter == Parameter.PENALTY_WINDOW
                    || parameter == Parameter.DRY_PENALTY_LAST_N) {
                // Engines differ on whether -1 and 0 mean everything or nothing.
                json.put(name, value > 0 ? (int) value : contextLength);
            } else if (parameter == Parameter.TOP_K && isArgmax(sampling)) {
                json.put(name, 1); // or llama.cpp computes the softmax of the whole vocabulary
            } else if (parameter.isInteger()) {
                json.put(name, (int) value);
            } else {
                json.put(name, value);
            }
        }
        return json;
    }

    /** Returns the samplers that affect the choice of a token, in the request's order. */
    static List<SamplerType> activeSamplers(Sampling sampling) {
        boolean greedy = isGreedy(sampling);
        List<SamplerType> order =
                sampling.order().isEmpty()
                        ? List.of(SamplerType.values())
                        : sampling.order().stream()
                                .flatMap(name -> SamplerType.named(name).stream())
                                .toList();
        return order.stream()
                .filter(type -> !greedy || type == SamplerType.PENALTIES || type == SamplerType.DRY)
                .filter(sampling::isOn)
                .toList();
    }

    private static boolean isArgmax(Sampling sampling) {
        return isGreedy(sampling) && activeSamplers(sampling).isEmpty();
    }

    /** As in the pool's sampler chain, a temperature of 0 alone does not imply the argmax. */
    private static boolean isGreedy(Sampling sampling) {
        return sampling.temperature() == 0
                && sampling.get(Parameter.DYNATEMP_RANGE) == 0
                && !sampling.isOn(SamplerType.XTC)
                && sampling.order().isEmpty();
    }

    /** Returns a parameter's value, or its default if the value has no effect. */
    private static float effectiveValue(Sampling sampling, Parameter parameter) {
        List<SamplerType> active = activeSamplers(sampling);
        boolean inActiveSampler = parameter.sampler().filter(active::contains).isPresent();
        boolean effective =
                switch (parameter) {
                    case TEMPERATURE -> inActiveSampler || isGreedy(sampling);
                    case DYNATEMP_EXPONENT ->
                            inActiveSampler && sampling.get(Parameter.DYNATEMP_RANGE) > 0;
                    case MIN_KEEP -> !isGreedy(sampling) && sampling.get(parameter) > 1;
                    default -> inActiveSampler;
                };
        return effective ? sampling.get(parameter) : parameter.defaultValue();
    }
}
