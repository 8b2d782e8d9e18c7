package coop.sahkar.coordinator.gateway.generation;

import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.state.WorkerStandings;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.List;

/** Decides which requests can be replayed, and builds their replays. */
final class ReplayRequests {
    /**
     * These filters can drop the likeliest tokens or shift with all of them, and are not measured.
     */
    private static final List<SamplerType> UNREPEATABLE =
            List.of(SamplerType.TOP_N_SIGMA, SamplerType.TOP_A, SamplerType.TYP_P, SamplerType.XTC);

    private ReplayRequests() {}

    /**
     * False if the caller has supplied tokens of the response, or asks for something of which
     * honest margins are unknown.
     */
    static boolean isReplayable(GenerateRequest request) {
        SamplingMessage sampling = request.getSampling();
        return !request.hasResume()
                && sampling.getForcedCount() == 0
                && !request.hasBatch()
                && !sampling.getEmbedding()
                && !Capabilities.hasImages(request.getChat())
                && sampling.getExtended().getDynatempRange() == 0
                && UNREPEATABLE.stream()
                        .flatMap(type -> type.switches().stream())
                        .allMatch(parameter ->
                                parameter.get(sampling) == 0
                                        || parameter.get(sampling) == parameter.defaultValue());
    }

    /** True if the selection of tokens uses no random numbers. */
    static boolean isGreedy(GenerateRequest request) {
        return request.getSampling().getTemperature() == 0
                && request.getSampling().getExtended().getSamplersCount() == 0;
    }

    /** The forced tokens also serve as the drafts, so that a round trip computes many of them. */
    static GenerateRequest of(GenerateRequest original, List<Integer> tokens) {
        GenerateRequest.Builder replay =
                original.toBuilder()
                        .setRequestId(RequestIds.generate())
                        .setMaxTokens(tokens.size())
                        .setFlex(true)
                        .clearServedBy()
                        .addServedBy(WorkerStandings.MEMBERS)
                        .clearByName()
                        .clearPrediction()
                        .clearWithoutDrafts()
                        .clearHasFallback();
        replay.getSamplingBuilder().addAllForced(tokens).setChances(1).setMargins(true);
        return replay.build();
    }
}
