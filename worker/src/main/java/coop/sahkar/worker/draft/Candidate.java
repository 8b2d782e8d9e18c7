package coop.sahkar.worker.draft;

import com.google.common.collect.Ordering;
import coop.sahkar.worker.stage.GumbelNoise;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/**
 * A token that the draft model proposes.
 *
 * @param probability the estimated probability that the target model selects it
 */
public record Candidate(int token, double probability) {
    /** More alternatives are almost never worth a row. */
    private static final int MAX_CANDIDATES = 8;

    /** The most tokens of a distribution; a sampler rarely selects a later one. */
    private static final int MAX_TOKENS = 96;

    /** Tokens further below the highest logit are ignored. */
    private static final double MAX_LOGIT_GAP = 9;

    /** No token that a distribution omits is taken for more probable than this. */
    static final double MIN_SHARE = Math.exp(-MAX_LOGIT_GAP);

    /** The scale of the differences between the two models' logits. */
    private static final double LOGIT_DISTANCE = 0.7;

    /**
     * How far apart the two models' cumulative probabilities at a token typically are, in log-odds.
     */
    private static final double CUMULATIVE_DISTANCE = 0.6;

    /** Returns the likeliest tokens of the softmax, most probable first. */
    static List<Candidate> distribution(MemorySegment logits, int vocabularySize) {
        float max = Float.NEGATIVE_INFINITY;
        for (int token = 0; token < vocabularySize; token++) {
            float logit = logits.getAtIndex(ValueLayout.JAVA_FLOAT, token);
            max = logit > max ? logit : max;
        }
        List<Candidate> weights = new ArrayList<>();
        for (int token = 0; token < vocabularySize && Float.isFinite(max); token++) {
            float logit = logits.getAtIndex(ValueLayout.JAVA_FLOAT, token);
            if (logit >= max - MAX_LOGIT_GAP) {
                weights.add(new Candidate(token, Math.exp(logit - max)));
            }
        }
        return likeliest(normalize(weights), MAX_TOKENS);
    }

    /**
     * Derives the candidates for a position from a distribution, most probable first.
     *
     * <p>The tail's random numbers depend only on the seed and the position, so they tell which of
     * these tokens it is likely to select. Penalties, bias and grammars are ignored here, which
     * costs acceptance and nothing else.
     *
     * @param weights proportional to the draft model's probabilities, in the target's tokens
     */
    static List<Candidate> rank(List<Candidate> weights, Sampling sampling, int position) {
        double temperature = sampling.temperature();
        List<Candidate> allowed = temperature == 0 ? weights : filter(weights, sampling);
        if (temperature > 0 && !sampling.gumbel()) {
            return likeliest(
                    givenRandomNumber(
                            softmax(allowed, Candidate::logit, temperature),
                            PositionRandom.uniform(sampling.seed(), position)),
                    MAX_CANDIDATES);
        }
        GumbelNoise noise = new GumbelNoise(sampling.seed(), position);
        return likeliest(
                softmax(
                        allowed,
                        one -> one.logit() + temperature * noise.of(one.token),
                        LOGIT_DISTANCE),
                MAX_CANDIDATES);
    }

    private double logit() {
        return Math.log(probability);
    }

    private static List<Candidate> likeliest(List<Candidate> candidates, int count) {
        return Ordering.from(Comparator.comparingDouble(Candidate::probability))
                .greatestOf(candidates, count);
    }

    private static List<Candidate> softmax(
            List<Candidate> candidates, ToDoubleFunction<Candidate> score, double temperature) {
        double[] scores = candidates.stream().mapToDouble(score).toArray();
        double max = Arrays.stream(scores).max().orElse(0);
        return normalize(
                IntStream.range(0, scores.length)
                        .mapToObj(i ->
                                new Candidate(
                                        candidates.get(i).token,
                                        Math.exp((scores[i] - max) / temperature)))
                        .toList());
    }

    private static List<Candidate> normalize(List<Candidate> weights) {
        double sum = weights.stream().mapToDouble(Candidate::probability).sum();
        return weights.stream()
                .map(weight -> new Candidate(weight.token, weight.probability / sum))
                .toList();
    }

    /** Approximates top-k, top-p and min-p, which the tail applies before the temperature. */
    private static List<Candidate> filter(List<Candidate> weights, Sampling sampling) {
        List<Candidate> sorted =
                normalize(
                        likeliest(
                                weights, sampling.topK() == 0 ? weights.size() : sampling.topK()));
        int kept = 0;
        for (double sum = 0;
                kept < sorted.size()
                        && sum < sampling.topP()
                        && sorted.get(kept).probability
                                >= sampling.minP() * sorted.getFirst().probability;
                kept++) {
            sum += sorted.get(kept).probability;
        }
        return sorted.subList(0, kept);
    }

    /** For a tail that walks the cumulative distribution in token order, up to this number. */
    private static List<Candidate> givenRandomNumber(List<Candidate> candidates, double uniform) {
        List<Candidate> conditioned = new ArrayList<>(candidates.size());
        double cumulative = 0;
        double before = 0;
        for (Candidate candidate :
                candidates.stream().sorted(Comparator.comparingInt(Candidate::token)).toList()) {
            cumulative = Math.min(1, cumulative + candidate.probability);
            // The logistic distribution function of the difference in log-odds.
            double odds = uniform * (1 - cumulative) / ((1 - uniform) * cumulative);
            double reached = 1 / (1 + Math.pow(odds, 1 / CUMULATIVE_DISTANCE));
            conditioned.add(new Candidate(candidate.token, reached - before));
            before = reached;
        }
        return conditioned;
    }
}
