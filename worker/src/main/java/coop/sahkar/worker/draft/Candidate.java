package coop.sahkar.worker.draft;

import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * A token that the draft model proposes.
 *
 * @param probability the estimated probability that the target model selects it
 */
public record Candidate(int token, double probability) {
    /** More alternatives are almost never worth a row. */
    private static final int MAX_CANDIDATES = 8;

    /**
     * A greedy target selects the draft model's favourite more often than that model would sample
     * it.
     */
    private static final double GREEDY_TEMPERATURE = 0.7;

    /** Tokens further below the highest logit, in units of the temperature, are ignored. */
    private static final double MAX_LOGIT_GAP = 9;

    /**
     * How far apart the two models' cumulative probabilities at a token typically are, in log-odds.
     */
    private static final double MODEL_DISTANCE = 0.6;

    /**
     * Derives the candidates for a position from the draft model's logits, most probable first.
     *
     * <p>The tail samples by walking the cumulative distribution in token order up to a random
     * number that depends only on the seed and the position. The same number therefore tells which
     * of the draft model's tokens it is likely to reach. Penalties, bias and grammars are ignored
     * here, which costs acceptance and nothing else.
     */
    public static List<Candidate> of(
            MemorySegment logits, int vocabularySize, Sampling sampling, int position) {
        boolean greedy = sampling.temperature() == 0;
        List<Candidate> all =
                softmax(
                        logits,
                        vocabularySize,
                        greedy ? GREEDY_TEMPERATURE : sampling.temperature());
        if (!greedy) {
            all =
                    givenRandomNumber(
                            filter(all, sampling),
                            PositionRandom.uniform(sampling.seed(), position));
        }
        return byProbability(all).limit(MAX_CANDIDATES).toList();
    }

    private static Stream<Candidate> byProbability(List<Candidate> candidates) {
        return candidates.stream()
                .sorted(Comparator.comparingDouble(Candidate::probability).reversed());
    }

    /** Returns the tokens that are not negligible, in token order. */
    private static List<Candidate> softmax(
            MemorySegment logits, int vocabularySize, double temperature) {
        float max = Float.NEGATIVE_INFINITY;
        for (int token = 0; token < vocabularySize; token++) {
            float logit = logits.getAtIndex(ValueLayout.JAVA_FLOAT, token);
            max = logit > max ? logit : max;
        }
        List<Candidate> weights = new ArrayList<>();
        double min = max - MAX_LOGIT_GAP * Math.min(1, temperature);
        for (int token = 0; token < vocabularySize && Float.isFinite(max); token++) {
            float logit = logits.getAtIndex(ValueLayout.JAVA_FLOAT, token);
            if (logit >= min) {
                weights.add(new Candidate(token, Math.exp((logit - max) / temperature)));
            }
        }
        return normalize(weights);
    }

    private static List<Candidate> normalize(List<Candidate> weights) {
        double sum = weights.stream().mapToDouble(Candidate::probability).sum();
        return weights.stream()
                .map(weight -> new Candidate(weight.token, weight.probability / sum))
                .toList();
    }

    /** Approximates top-k, top-p and min-p, which the tail applies before the temperature. */
    private static List<Candidate> filter(List<Candidate> all, Sampling sampling) {
        if (all.isEmpty()
                || (sampling.topK() == 0 && sampling.topP() == 1 && sampling.minP() == 0)) {
            return all;
        }
        List<Candidate> sorted =
                byProbability(all)
                        .limit(sampling.topK() == 0 ? all.size() : sampling.topK())
                        .toList();
        List<Candidate> unscaled =
                normalize(
                        sorted.stream()
                                .map(candidate ->
                                        new Candidate(
                                                candidate.token,
                                                Math.pow(
                                                        candidate.probability,
                                                        sampling.temperature())))
                                .toList());
        double min = sampling.minP() * unscaled.getFirst().probability;
        int kept = 1;
        for (double sum = unscaled.getFirst().probability;
                kept < sorted.size()
                        && sum < sampling.topP()
                        && unscaled.get(kept).probability >= min;
                kept++) {
            sum += unscaled.get(kept).probability;
        }
        return normalize(
                sorted.subList(0, kept).stream()
                        .sorted(Comparator.comparingInt(Candidate::token))
                        .toList());
    }

    private static List<Candidate> givenRandomNumber(List<Candidate> inTokenOrder, double uniform) {
        List<Candidate> conditioned = new ArrayList<>(inTokenOrder.size());
        double cumulative = 0;
        double before = 0;
        for (Candidate candidate : inTokenOrder) {
            cumulative = Math.min(1, cumulative + candidate.probability);
            // The logistic distribution function of the difference in log-odds.
            double reached =
                    1
                            / (1
                                    + Math.pow(
                                            uniform
                                                    * (1 - cumulative)
                                                    / ((1 - uniform) * cumulative),
                                            1 / MODEL_DISTANCE));
            conditioned.add(new Candidate(candidate.token, reached - before));
            before = reached;
        }
        return conditioned;
    }
}
