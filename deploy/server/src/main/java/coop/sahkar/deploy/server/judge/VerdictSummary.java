package coop.sahkar.deploy.server.judge;

import java.util.List;

/**
 * The verdicts on several completions.
 *
 * @param verdicts one verdict per completion
 */
public record VerdictSummary(List<Verdict> verdicts) {
    public VerdictSummary {
        verdicts = List.copyOf(verdicts);
    }

    /** The logit gap at the point of divergence, for each diverged completion. */
    public List<Double> gaps() {
        return verdicts.stream()
                .<Double>mapMulti((verdict, gaps) -> {
                    if (verdict instanceof Verdict.Diverged(_, double gap)) {
                        gaps.accept(gap);
                    }
                })
                .toList();
    }

    /** The number of completions with a token that the model would not have chosen. */
    public long wrongCount() {
        return verdicts.stream().filter(verdict -> !verdict.isPlausible()).count();
    }
}
