package coop.sahkar.worker.draft;

import com.google.common.collect.Lists;
import com.google.common.primitives.Ints;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.KvTree;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * One generation's text in the draft model's tokens, and the way back to the target model's. The
 * tree, the ring and the tail thus see only the target's tokens. Confined to the draft model's
 * thread.
 */
interface Translation {
    /** Starts the translations of one pair of models. */
    @FunctionalInterface
    interface Factory {
        /** Takes the length of the prompt in the target's tokens. */
        Translation start(int promptLength, DraftPrompt prompt);
    }

    /** Models of one family differ in their padding and in a few special tokens. */
    int MAX_DIFFERENT_PERCENT = 3;

    /** Chooses the translation that two vocabularies need. */
    static Factory between(Vocabulary target, Vocabulary draft, ChatTemplate draftTemplate) {
        int common = Math.min(target.size(), draft.size());
        long same =
                IntStream.range(0, common)
                        .filter(token -> Arrays.equals(target.piece(token), draft.piece(token)))
                        .count();
        if (100 * same >= (100L - MAX_DIFFERENT_PERCENT) * Math.max(target.size(), draft.size())) {
            return (_, _) -> new SameTokens(common);
        }
        Pieces targetPieces = new Pieces(target);
        Pieces draftPieces = new Pieces(draft);
        return (promptLength, prompt) ->
                new TextTranslation(
                        targetPieces,
                        draftPieces,
                        promptLength,
                        () -> prompt.tokenize(draft, draftTemplate));
    }

    /** Takes the target's committed tokens, which must extend those of the previous call. */
    void commit(int[] tokens, int length);

    /** The draft model's tokens that no later text changes; they are only ever appended to. */
    List<Integer> settled();

    /**
     * Returns the draft model's tokens after the settled ones, for the committed text and then
     * these draft tokens of the target.
     */
    List<Integer> continuation(List<Integer> drafts);

    /**
     * Returns the weights of the target's tokens after these draft tokens.
     *
     * @param rows the computed row of each token of their {@link #continuation}
     */
    List<Candidate> next(List<Integer> drafts, List<KvTree.Node<DraftCache.Row>> rows);

    /** True if a row also refines what {@link #next} returns for the draft tokens before it. */
    boolean looksAhead();

    /** For two models of one vocabulary. */
    final class SameTokens implements Translation {
        private final int size;
        private int[] text = new int[0];
        private int length;

        SameTokens(int size) {
            this.size = size;
        }

        @Override
        public void commit(int[] tokens, int count) {
            text = tokens;
            length = count;
        }

        @Override
        public List<Integer> settled() {
            return known(Ints.asList(text).subList(0, length - 1));
        }

        @Override
        public List<Integer> continuation(List<Integer> drafts) {
            return known(Stream.concat(Stream.of(text[length - 1]), drafts.stream()).toList());
        }

        private List<Integer> known(List<Integer> tokens) {
            return Lists.transform(tokens, token -> Math.clamp(token, 0, size - 1));
        }

        @Override
        public List<Candidate> next(List<Integer> drafts, List<KvTree.Node<DraftCache.Row>> rows) {
            return rows.getLast().value().next().stream()
                    .filter(one -> one.token() < size)
                    .toList();
        }

        @Override
        public boolean looksAhead() {
            return false;
        }
    }
}
