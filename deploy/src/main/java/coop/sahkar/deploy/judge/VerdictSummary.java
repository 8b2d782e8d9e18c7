package coop.sahkar.deploy.judge;

import java.util.List;

/**
 * What came out for several answers.
 *
 * @param each one by one
 */
public record VerdictSummary(List<Verdict> each) {
    public VerdictSummary {
        each = List.copyOf(each);
    }

    /** Of the answers in other words: how far apart the two tokens were where they part. */
    public List<Double> gaps() {
        return each.stream()
                .<Double>mapMulti((verdict, gaps) -> {
                    if (verdict instanceof Verdict.Diverged(_, double gap)) {
                        gaps.accept(gap);
                    }
                })
                .toList();
    }

    /** How many have a token that the model would not have chosen. */
    public long wrong() {
        return each.stream().filter(verdict -> !verdict.right()).count();
    }
}
