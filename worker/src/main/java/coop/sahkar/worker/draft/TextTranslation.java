package coop.sahkar.worker.draft;

import com.google.common.primitives.Ints;
import coop.sahkar.worker.draft.DraftCache.Row;
import coop.sahkar.worker.stage.KvTree.Node;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Translates between two vocabularies by way of the text, which the draft model reads in its own
 * tokens. The two tokenizers disagree in three ways:
 *
 * <ul>
 *   <li>A token of the draft model is longer than the target's. Its probability goes to the first
 *       token of the target that it contains.
 *   <li>The text so far ends inside such a token. The rows before the last one then contribute
 *       their tokens that continue the unfinished piece (token healing).
 *   <li>A token of the target spans several of the draft model's. It appears among the candidates
 *       once the row after the first of them has been computed.
 * </ul>
 */
final class TextTranslation implements Translation {
    /** The last tokens may still merge with later text, and take part in token healing. */
    private static final int OPEN_TOKENS = 3;

    /** Stands for a control token of the target, which the draft model does not know. */
    private static final String CONTROL_TEXT = "\n";

    /** A less probable continuation is not followed into later rows. */
    private static final double MIN_FOLLOWED_WEIGHT = 1e-3;

    private final Pieces target;
    private final Pieces draft;
    private final int promptLength;
    private final Supplier<int[]> ownPrompt;
    private final List<Integer> settled = new ArrayList<>();

    /** The end of the draft model's own prompt, until the completion has a token. */
    private List<Integer> open = List.of();

    /** The committed text after {@link #settled} and {@link #open}. */
    private String openText = "";

    private int committed;
    private int lastToken;

    TextTranslation(Pieces target, Pieces draft, int promptLength, Supplier<int[]> ownPrompt) {
        this.target = target;
        this.draft = draft;
        this.promptLength = promptLength;
        this.ownPrompt = ownPrompt;
    }

    @Override
    public void commit(int[] tokens, int length) {
        if (committed == 0) {
            List<Integer> prompt = Ints.asList(ownPrompt.get());
            committed = prompt.isEmpty() ? 0 : promptLength;
            open =
                    prompt.isEmpty()
                            ? Ints.asList(draft.vocabulary().tokenize("", true, false))
                            : prompt;
            int last = Math.max(0, open.size() - 1);
            settled.addAll(open.subList(0, last));
            open = open.subList(last, open.size());
        }
        if (length > committed) {
            openText += text(Ints.asList(tokens).subList(committed, length));
            List<Integer> own = Ints.asList(draft.tokenize(openText));
            if (own.size() > OPEN_TOKENS) {
                int end = own.size() - OPEN_TOKENS;
                settled.addAll(open);
                settled.addAll(own.subList(0, end));
                open = List.of();
                openText = own.stream().skip(end).map(draft::text).collect(Collectors.joining());
            }
        }
        committed = length;
        lastToken = tokens[length - 1];
    }

    private String text(List<Integer> tokens) {
        return tokens.stream()
                .map(target::text)
                .map(text -> text.isEmpty() ? CONTROL_TEXT : text)
                .collect(Collectors.joining());
    }

    @Override
    public List<Integer> settled() {
        return settled;
    }

    @Override
    public List<Integer> continuation(List<Integer> drafts) {
        return Stream.concat(
                        open.stream(),
                        IntStream.of(draft.tokenize(openText + text(drafts))).boxed())
                .toList();
    }

    @Override
    public List<Candidate> next(List<Integer> drafts, List<Node<Row>> rows) {
        String previous =
                drafts.isEmpty() && committed == promptLength
                        ? ""
                        : target.text(drafts.isEmpty() ? lastToken : drafts.getLast());
        Map<Integer, Double> weights = new TreeMap<>();
        int first = Math.max(0, rows.size() - OPEN_TOKENS);
        double weight = 1;
        for (int i = first; i < rows.size(); i++) {
            weight *= i == first ? 1 : rows.get(i - 1).value().probability(rows.get(i).token());
            String unfinished =
                    rows.stream()
                            .skip(i + 1)
                            .map(row -> draft.text(row.token()))
                            .collect(Collectors.joining());
            for (Candidate own : rows.get(i).value().next()) {
                String text = draft.text(own.token());
                if (text.length() > unfinished.length() && text.startsWith(unfinished)) {
                    String rest = text.substring(unfinished.length());
                    // The target would have written the two as one token.
                    if (previous.isEmpty() || merged(previous, rest) == Pieces.NONE) {
                        add(
                                weights,
                                rest,
                                target.longestPrefix(rest, 1),
                                weight * own.probability(),
                                rows.get(i).child(own.token()));
                    }
                } else if (i == rows.size() - 1
                        && draft.vocabulary().isEndOfGeneration(own.token())) {
                    double share = weight * own.probability();
                    target.vocabulary().endTokens().stream()
                            .limit(1)
                            .forEach(end -> weights.merge(end, share, Double::sum));
                }
            }
        }
        return weights.entrySet().stream()
                .map(entry -> new Candidate(entry.getKey(), entry.getValue()))
                .toList();
    }

    /**
     * Adds the weight of a continuation to its first token, less what goes to longer tokens.
     *
     * @param row the row after this text; null if there is none
     */
    private void add(
            Map<Integer, Double> weights,
            String text,
            int token,
            double weight,
            @Nullable Node<Row> row) {
        double left = weight;
        for (Candidate own : row == null ? List.<Candidate>of() : row.value().next()) {
            if (row == null || own.probability() < MIN_FOLLOWED_WEIGHT) {
                break;
            }
            String more = draft.text(own.token());
            int longer = merged(text, more);
            if (longer != Pieces.NONE) {
                add(
                        weights,
                        text + more,
                        longer,
                        weight * own.probability(),
                        row.child(own.token()));
                left -= weight * own.probability();
            }
        }
        if (token != Pieces.NONE && left > 0) {
            weights.merge(token, left, Double::sum);
        }
    }

    /**
     * Returns the target's first token of two texts if it reaches into the second, or else {@link
     * Pieces#NONE}.
     */
    private int merged(String first, String second) {
        String both = first + second;
        if (target.longestPrefix(both, first.length() + 1) == Pieces.NONE) {
            return Pieces.NONE;
        }
        // The longest token may be wrong: the last of several spaces starts a word.
        int[] tokens = target.tokenize(both);
        return tokens.length > 0 && target.text(tokens[0]).length() > first.length()
                ? tokens[0]
                : Pieces.NONE;
    }

    @Override
    public boolean looksAhead() {
        return true;
    }
}
