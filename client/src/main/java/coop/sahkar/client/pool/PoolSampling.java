package coop.sahkar.client.pool;

import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.TokenLogprob;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import coop.sahkar.proto.v1.TokenChance;
import coop.sahkar.proto.v1.TokenChances;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** Converts sampling options to protobuf, and logprobs from it. */
final class PoolSampling {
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
        return Map.copyOf(fields);
    }

    static SamplingMessage toMessage(GenerationOptions options, long seed) {
        SamplingMessage.Builder sampling =
                SamplingMessage.newBuilder()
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
        options.extended()
                .parameters()
                .forEach((name, value) -> {
                    FieldDescriptor field = Objects.requireNonNull(EXTENDED_FIELDS.get(name));
                    Message.Builder owner =
                            field.getContainingType().equals(SamplingMessage.getDescriptor())
                                    ? sampling
                                    : sampling.getExtendedBuilder();
                    owner.setField(field, value);
                });
        return sampling.build();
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
