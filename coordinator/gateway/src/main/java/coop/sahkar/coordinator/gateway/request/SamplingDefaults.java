package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningSwitch;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ModelDefaultsStatus;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.ArrayList;
import java.util.List;

/**
 * Applies a model's defaults to the parameters that a request omits, for every API. Pure.
 *
 * @param model the model's defaults
 * @param dialect the API's own defaults, which rank below the model's
 * @param status the model's current settings
 */
record SamplingDefaults(ModelDefaults model, ModelDefaults dialect, ModelDefaultsStatus status) {

    /** Returns the request with its final parameters. */
    GenerateRequest apply(GenerateRequest request) {
        ModelDefaults own = model.filter(parameter -> isUnset(request, parameter));
        ModelDefaults all = own.orElse(dialect.filter(parameter -> isUnset(request, parameter)));
        GenerateRequest.Builder result = request.toBuilder().setAppliedDefaults(own.toString());
        SamplingMessage.Builder sampling = result.getSamplingBuilder();
        all.values().forEach((parameter, value) -> set(result, parameter, value));
        if (request.hasChat()) {
            result.setChat(ReasoningSwitch.withDefaults(request.getChat(), all, status));
        }
        ExtendedSamplingReader.clearInactiveXtc(sampling.getExtendedBuilder());
        List<SamplerType> order = new ArrayList<>(all.samplers());
        request.getSamplerOrderList()
                .forEach(name -> SamplerType.named(name).ifPresent(order::add));
        if (!order.isEmpty()) {
            SamplerOrder.applyToDefaults(order, request.getSampling(), sampling);
        }

        if (sampling.getExtended().getSerializedSize() == 0) {
            sampling.clearExtended();
        }
        return result.clearUnsetSampling().clearSamplerOrder().build();
    }

    private static boolean isUnset(GenerateRequest request, DefaultParameter parameter) {
        return switch (parameter) {
            case REASONING_BUDGET ->
                    !request.getReasoningBudget().hasTokens()
                            && (request.hasChat()
                                    || !request.getReasoningBudget().getStartTag().isEmpty());
            case ENABLE_THINKING ->
                    request.hasChat() && ReasoningSwitch.requested(request.getChat()).isEmpty();
            default -> request.getUnsetSamplingList().contains(parameter.wireName());
        };
    }

    private static void set(
            GenerateRequest.Builder request, DefaultParameter parameter, String text) {
        SamplingMessage.Builder sampling = request.getSamplingBuilder();
        boolean isNumber =
                parameter != DefaultParameter.SAMPLERS
                        && parameter != DefaultParameter.ENABLE_THINKING;
        float value = isNumber ? Float.parseFloat(text) : 0;
        switch (parameter) {
            case TEMPERATURE -> sampling.setTemperature(value);
            case TOP_K -> sampling.setTopK((int) value);
            case TOP_P -> sampling.setTopP(SamplingReader.probabilityMass(value));
            case MIN_P -> sampling.setMinP(value);
            case TYPICAL_P -> sampling.setTypicalP(SamplingReader.probabilityMass(value));
            case REPETITION_PENALTY -> sampling.setRepetitionPenalty(value);
            case FREQUENCY_PENALTY -> sampling.setFrequencyPenalty(value);
            case PRESENCE_PENALTY -> sampling.setPresencePenalty(value);
            case PENALTY_WINDOW -> sampling.setPenaltyWindow((int) value);
            case XTC_PROBABILITY -> {
                sampling.getExtendedBuilder().setXtcProbability(value);
                if (request.getUnsetSamplingList().contains("xtc_threshold")) {
                    sampling.getExtendedBuilder()
                            .setXtcThreshold(ExtendedSamplingReader.DEFAULT_XTC_THRESHOLD);
                }
            }
            case XTC_THRESHOLD -> sampling.getExtendedBuilder().setXtcThreshold(value);
            case REASONING_BUDGET -> request.getReasoningBudgetBuilder().setTokens((int) value);
            case SAMPLERS, ENABLE_THINKING -> {} // applied once all values are known
        }
    }
}
