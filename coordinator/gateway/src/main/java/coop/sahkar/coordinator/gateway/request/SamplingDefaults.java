package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.ReasoningSwitch;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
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

    /** The order and the reasoning switch are applied once all values are known. */
    private static void set(
            GenerateRequest.Builder request, DefaultParameter parameter, String text) {
        SamplingMessage.Builder sampling = request.getSamplingBuilder();
        parameter
                .sampling()
                .ifPresent(one ->
                        one.set(sampling, SamplingReader.wireValue(one, Float.parseFloat(text))));
        if (parameter == DefaultParameter.XTC_PROBABILITY
                && request.getUnsetSamplingList().contains("xtc_threshold")) {
            Parameter.XTC_THRESHOLD.set(sampling, Parameter.XTC_THRESHOLD.defaultValue());
        } else if (parameter == DefaultParameter.REASONING_BUDGET) {
            request.getReasoningBudgetBuilder().setTokens(Integer.parseInt(text));
        }
    }
}
