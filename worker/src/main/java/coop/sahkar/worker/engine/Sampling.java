package coop.sahkar.worker.engine;

import java.util.List;
import java.util.OptionalInt;
import java.util.SortedMap;

/**
 * How tokens are chosen. Ranges are checked where requests enter the pool.
 *
 * @param temperature 0 is greedy: the likeliest token after penalties and bias
 * @param topK keep the k likeliest; 0 is off
 * @param topP keep the smallest set with this probability; 1 is off
 * @param minP drop tokens less likely than this share of the likeliest; 0 is off
 * @param typicalP locally typical sampling; 1 is off
 * @param repetitionPenalty divides the logits of recent tokens; 1 is off
 * @param frequencyPenalty subtracted per occurrence among the recent tokens; 0 is off
 * @param presencePenalty subtracted once for each recent token; 0 is off
 * @param penaltyWindow how many tokens back "recent" goes; -1 is the whole session
 * @param logitBias added to the logits of these tokens; -100 or less bans a token
 * @param seed with the position, decides the random choice
 * @param chances 0: tokens come without chances; n: with their own and the n - 1 likeliest
 * @param grammar only tokens it allows are chosen, GBNF with a rule named root; empty: any
 * @param grammarFrom position of the first token that the grammar is for
 * @param embedding whether the first token comes with the hidden state that it was chosen from
 * @param forced tokens that come first, however unlikely
 * @param ends what ends an answer, and how early
 * @param extended the samplers that older workers do not know
 */
public record Sampling(
        float temperature,
        int topK,
        float topP,
        float minP,
        float typicalP,
        float repetitionPenalty,
        float frequencyPenalty,
        float presencePenalty,
        int penaltyWindow,
        SortedMap<Integer, Float> logitBias,
        long seed,
        int chances,
        String grammar,
        int grammarFrom,
        boolean embedding,
        Forced forced,
        Stop ends,
        Extended extended) {
    /**
     * Further samplers; {@code ExtendedSamplingMessage} defines each parameter.
     *
     * @param order the samplers to apply, by name; empty for all of them in the default order
     */
    public record Extended(
            float topNSigma,
            float topA,
            Dry dry,
            float xtcProbability,
            float xtcThreshold,
            float dynatempRange,
            float dynatempExponent,
            int minKeep,
            List<String> order) {
        static final Extended OFF = new Extended(0, 0, Dry.OFF, 0, 0, 0, 0, 0, List.of());
    }

    /**
     * Parameters of the DRY penalty.
     *
     * @param multiplier 0 is off
     * @param window how many recent tokens are searched; 0 is the whole session
     */
    public record Dry(
            float multiplier, float base, int allowedLength, int window, List<String> breakers) {
        static final Dry OFF = new Dry(0, 0, 0, 0, List.of());
    }

    /**
     * Tokens that are said whatever is likely.
     *
     * @param from position of the first
     */
    public record Forced(int from, List<Integer> tokens) {
        static final Forced NONE = new Forced(0, List.of());

        /** The token that stands at a position; empty where any may. */
        OptionalInt at(int position) {
            int index = position - from;
            return index >= 0 && index < tokens.size()
                    ? OptionalInt.of(tokens.get(index))
                    : OptionalInt.empty();
        }
    }

    /**
     * What ends an answer.
     *
     * @param tokens those that do, perhaps beside the model's own
     * @param least so many tokens come before one of them may
     */
    public record Stop(List<Integer> tokens, int least) {
        static final Stop OWN = new Stop(List.of(), 0);
    }

    /** Whether an answer may not end with the token at a position. */
    public boolean goesOn(int position) {
        return position < (long) grammarFrom + ends.least;
    }

    /** One in which nothing is forced, and that ends as the model wants. */
    public Sampling(
            float temperature,
            int topK,
            float topP,
            float minP,
            float typicalP,
            float repetitionPenalty,
            float frequencyPenalty,
            float presencePenalty,
            int penaltyWindow,
            SortedMap<Integer, Float> logitBias,
            long seed,
            int chances,
            String grammar,
            int grammarFrom,
            boolean embedding) {
        this(
                temperature,
                topK,
                topP,
                minP,
                typicalP,
                repetitionPenalty,
                frequencyPenalty,
                presencePenalty,
                penaltyWindow,
                logitBias,
                seed,
                chances,
                grammar,
                grammarFrom,
                embedding,
                Forced.NONE,
                Stop.OWN,
                Extended.OFF);
    }

    /** Without chances and without a grammar. */
    public Sampling(
            float temperature,
            int topK,
            float topP,
            float minP,
            float typicalP,
            float repetitionPenalty,
            float frequencyPenalty,
            float presencePenalty,
            int penaltyWindow,
            SortedMap<Integer, Float> logitBias,
            long seed) {
        this(
                temperature,
                topK,
                topP,
                minP,
                typicalP,
                repetitionPenalty,
                frequencyPenalty,
                presencePenalty,
                penaltyWindow,
                logitBias,
                seed,
                0,
                "",
                0,
                false);
    }

    /** The same with its grammar and what is forced, if it has such, from a position on. */
    public Sampling from(int position) {
        return new Sampling(
                temperature,
                topK,
                topP,
                minP,
                typicalP,
                repetitionPenalty,
                frequencyPenalty,
                presencePenalty,
                penaltyWindow,
                logitBias,
                seed,
                chances,
                grammar,
                position,
                embedding,
                new Forced(position, forced.tokens()),
                ends,
                extended);
    }
}
