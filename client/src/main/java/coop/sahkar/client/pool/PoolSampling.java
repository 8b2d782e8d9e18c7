package coop.sahkar.client.pool;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.TokenLogprob;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.ReasoningBudget;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Converts sampling options to protobuf, and logprobs from it. */
final class PoolSampling {
    private static final FieldDescriptor FLEX =
            GenerateRequest.getDescriptor().findFieldByNumber(GenerateRequest.FLEX_FIELD_NUMBER);

    /** The protobuf field of each parameter of {@link coop.sahkar.client.ExtendedOptions}. */
    static final Map<String, FieldDescriptor> EXTENDED_FIELDS = extendedFields();

    private PoolSampling() {}

    private static Map<String, FieldDescriptor> extendedFields() {
        Map<String, FieldDescriptor> fields = new TreeMap<>();
        ExtendedSamplingMessage.getDescriptor()
                .getFields()
                .forEach(field -> fields.put(field.getName(), field));
        Map.of(
                        "grammar", SamplingMessage.GRAMMAR_FIELD_NUMBER,
                        "min_tokens", SamplingMessage.MIN_TOKENS_FIELD_NUMBER,
                        "stop_token_ids", SamplingMessage.STOP_TOKENS_FIELD_NUMBER)
                .forEach((name, number) ->
                        fields.put(
                                name, SamplingMessage.getDescriptor().findFieldByNumber(number)));
        ReasoningBudget.getDescriptor().getFields().stream()
                .filter(field -> Set.of("tokens", "message").contains(field.getName()))
                .forEach(field -> fields.put("reasoning_budget_" + field.getName(), field));
        fields.put("service_tier", FLEX);
        return Map.copyOf(fields);
    }

    static void addTo(GenerateRequest.Builder request, GenerationOptions options, long seed) {
        SamplingMessage.Builder sampling =
                request.getSamplingBuilder()
                        .setTemperature(options.temperature())
                        .setTopK(options.topK())
                        .setTopP(options.topP())
                        .setMinP(options.minP())
                        .setTypicalP(options.typicalP())
                        .setRepetitionPenalty(options.repetitionPenalty())
                        .setFrequencyPenalty(options.frequencyPenalty())
                        .setPresencePenalty(options.presencePenalty())
                        .setPenaltyWindow(options.penaltyWindow())
                        .putAllLogitBias(options.logitBias())
                        .setSeed(options.seed().orElse(seed));
        options.logprobs().ifPresent(top -> sampling.setChances(top + 1));
        request.addAllUnsetSampling(options.unsetParameters());
        Stream.of("xtc_probability", "xtc_threshold", "samplers")
                .filter(name -> !options.extended().parameters().containsKey(name))
                .forEach(request::addUnsetSampling);
        options.extended()
                .parameters()
                .forEach((name, value) -> {
                    FieldDescriptor field = Objects.requireNonNull(EXTENDED_FIELDS.get(name));
                    if (field.equals(FLEX)) {
                        request.setFlex(true);
                    } else {
                        ownerOf(field, request).setField(field, value);
                    }
                });
    }

    private static Message.Builder ownerOf(FieldDescriptor field, GenerateRequest.Builder request) {
        if (field.getContainingType().equals(ReasoningBudget.getDescriptor())) {
            return request.getReasoningBudgetBuilder();
        }
        return field.getContainingType().equals(SamplingMessage.getDescriptor())
                ? request.getSamplingBuilder()
                : request.getSamplingBuilder().getExtendedBuilder();
    }

    static List<TokenLogprob> logprobs(Delta delta) {
        return delta.getChancesList().stream()
                .map(TokenChances::getChancesList)
                .filter(tokens -> !tokens.isEmpty())
                .map(tokens -> logprob(tokens.get(0), tokens.subList(1, tokens.size())))
                .toList();
    }

    private static TokenLogprob logprob(TokenChance token, List<TokenChance> top) {
        return new TokenLogprob(
                token.getPiece().toStringUtf8(),
                token.getLogProbability(),
                top.stream().map(other -> logprob(other, List.of())).toList());
    }
}
