package coop.sahkar.worker.llama.sampling;

import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.SamplerType.Parameter;
import coop.sahkar.worker.llama.binding.SamplerBindings;
import coop.sahkar.worker.stage.PositionRandom;
import coop.sahkar.worker.stage.Sampling;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.function.IntFunction;

/**
 * The samplers that penalize, filter and rescale candidates, in the order that a request asks for.
 * No step carries state from one position to the next: its effect depends only on the candidates,
 * the seed, the position and the earlier tokens.
 */
final class SamplerChain implements AutoCloseable {
    /** Separates XTC's random numbers from those that select tokens. Part of the protocol. */
    private static final long XTC_STREAM = 0x5854_4300_0000_0000L;

    /** llama.cpp divides logits by the dynamic temperature; values near 0 would overflow them. */
    private static final float MIN_DYNAMIC_TEMPERATURE = 1e-4f;

    /**
     * Further below the highest logit, a probability may round to 0, which makes the entropy in
     * llama.cpp's typical sampler NaN.
     */
    private static final double MAX_TYPICAL_GAP = 70;

    private static final List<SamplerType> UNFILTERED =
            List.of(SamplerType.PENALTIES, SamplerType.TEMPERATURE);

    private interface Step {
        void apply(int position, int[] history);
    }

    private final SamplerBindings calls;
    private final Candidates candidates;
    private final Sampling sampling;
    private final List<SamplerType> types;
    private final List<Step> steps = new ArrayList<>();
    private final List<Runnable> cleanup = new ArrayList<>();

    /**
     * Builds the chain.
     *
     * @param tokenText the text of a token, control tokens included
     */
    SamplerChain(
            SamplerBindings calls,
            Candidates candidates,
            IntFunction<byte[]> tokenText,
            Sampling sampling) {
        this.calls = calls;
        this.candidates = candidates;
        this.sampling = sampling;

        types = order().stream().filter(sampling::isOn).toList();
        for (SamplerType type : types) {
            steps.add(open(type, tokenText));
        }
    }

    private List<SamplerType> order() {
        if (!sampling.order().isEmpty()) {
            return sampling.order().stream()
                    .map(name -> SamplerType.named(name).orElseThrow())
                    .toList();
        }
        return isGreedy()
                ? List.of(SamplerType.PENALTIES, SamplerType.DRY)
                : List.of(SamplerType.values());
    }

    /** True if the token is the argmax after penalties, so that no filter has to run. */
    boolean isGreedy() {
        return sampling.temperature() == 0
                && sampling.get(Parameter.DYNATEMP_RANGE) == 0
                && sampling.get(Parameter.XTC_PROBABILITY) == 0
                && sampling.order().isEmpty();
    }

    /** True if the chain at most applies penalties, and after them a fixed temperature. */
    boolean isUnfiltered() {
        return sampling.temperature() > 0
                && sampling.get(Parameter.DYNATEMP_RANGE) == 0
                && Collections.indexOfSubList(UNFILTERED, types) >= 0;
    }

    /** Applies a chain that {@link #isUnfiltered}, except for its temperature, which it returns. */
    float applyUnscaled(int position, int[] history) {
        if (types.contains(SamplerType.PENALTIES)) {
            steps.getFirst().apply(position, history);
        }
        return types.contains(SamplerType.TEMPERATURE) ? sampling.temperature() : 1;
    }

    /** The prefilter that leaves the chain's result unchanged, given {@link #markPenalized}. */
    Prefilter prefilter() {
        for (SamplerType type : types) {
            if (type != SamplerType.PENALTIES) {
                return switch (type) {
                    case TOP_K -> Prefilter.topK(sampling.topK());
                    case TOP_P -> Prefilter.topP(sampling.topP(), minKeep());
                    case MIN_P -> Prefilter.minP(sampling.minP(), minKeep());
                    default -> Prefilter.NONE;
                };
            }
        }
        return isGreedy() ? Prefilter.ARGMAX : Prefilter.NONE;
    }

    /** Adds the tokens whose logits the repetition, frequency and presence penalties change. */
    void markPenalized(BitSet tokens, int position, int[] history) {
        if (types.contains(SamplerType.PENALTIES)) {
            int window = sampling.penaltyWindow();
            for (int i = window < 0 ? 0 : Math.max(0, position - window); i < position; i++) {
                tokens.set(Objects.checkIndex(history[i], candidates.vocabularySize()));
            }
        }
    }

    private int minKeep() {
        return Math.max(1, (int) sampling.get(Parameter.MIN_KEEP));
    }

    private Step open(SamplerType type, IntFunction<byte[]> tokenText) {
        int minKeep = minKeep();
        return switch (type) {
            case PENALTIES -> penalties();
            case DRY -> dry(new DryPenalty(sampling.dry(), tokenText));
            // b4916 counts logits of minus infinity in the standard deviation.
            case TOP_N_SIGMA ->
                    after(
                            candidates::dropImpossible,
                            nativeStep(calls.topNSigma(sampling.get(Parameter.TOP_N_SIGMA))));
            case TOP_K -> nativeStep(calls.topK(sampling.topK()));
            case TOP_A -> (_, _) -> topA();
            case TYP_P ->
                    after(
                            () -> candidates.keepWithin(MAX_TYPICAL_GAP),
                            nativeStep(calls.typical(sampling.get(Parameter.TYPICAL_P), minKeep)));
            case TOP_P -> nativeStep(calls.topP(sampling.topP(), minKeep));
            case MIN_P -> nativeStep(calls.minP(sampling.minP(), minKeep));
            case XTC -> xtc(nativeStep(calls.xtc(sampling.get(Parameter.XTC_THRESHOLD), minKeep)));
            case TEMPERATURE -> temperature();
        };
    }

    /** A step that applies one of llama.cpp's samplers, which is freed with this chain. */
    private Step nativeStep(MemorySegment sampler) {
        cleanup.add(() -> calls.free(sampler));
        return (_, _) -> calls.apply(sampler, candidates.array());
    }

    private static Step after(Runnable preparation, Step step) {
        return (position, history) -> {
            preparation.run();
            step.apply(position, history);
        };
    }

    private Step penalties() {
        PenaltySampler penalties = new PenaltySampler(calls, candidates.vocabularySize(), sampling);
        cleanup.add(penalties::close);
        return (position, history) -> penalties.apply(candidates.array(), position, history);
    }

    private Step dry(DryPenalty dry) {
        return (position, history) -> candidates.penalize(dry.penaltiesAt(position, history));
    }

    /** Keeps p >= a * max(p)^2, as KoboldCpp does; llama.cpp has no top-a. */
    private void topA() {
        candidates.keepWithin(
                -Math.log(sampling.get(Parameter.TOP_A) * candidates.maxProbability()));
    }

    private Step xtc(Step exclude) {
        return (position, history) -> {
            double coin = PositionRandom.uniform(sampling.seed() ^ XTC_STREAM, position);
            if (coin < sampling.get(Parameter.XTC_PROBABILITY)) {
                exclude.apply(position, history);
            }
        };
    }

    private Step temperature() {
        float temperature = sampling.temperature();
        float range = sampling.get(Parameter.DYNATEMP_RANGE);
        if (range == 0) {
            return temperature == 0
                    ? (_, _) -> candidates.fillSingle(candidates.argmax())
                    : nativeStep(calls.temperature(temperature));
        }
        float min = Math.max(temperature - range, MIN_DYNAMIC_TEMPERATURE);
        float max = Math.max(temperature + range, min);
        return nativeStep(
                calls.dynamicTemperature(
                        (max + min) / 2,
                        (max - min) / 2,
                        sampling.get(Parameter.DYNATEMP_EXPONENT)));
    }

    /** Applies every step to the candidates for the token at {@code position}. */
    void apply(int position, int[] history) {
        for (Step step : steps) {
            step.apply(position, history);
        }
    }

    @Override
    public void close() {
        cleanup.forEach(Runnable::run);
    }
}
