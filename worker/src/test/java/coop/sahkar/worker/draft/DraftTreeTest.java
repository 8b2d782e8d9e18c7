package coop.sahkar.worker.draft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.MtpDrafts;
import coop.sahkar.worker.stage.StageMessage.Draft;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DraftTreeTest {
    private static final int BY_MODEL = 1;
    private static final int BY_TAIL = 2;
    private static final DraftTree.Budget ONE_ROW =
            new DraftTree.Budget(1, 4, Integer.MAX_VALUE, 1e9, 1, 0);

    /** The two sources always disagree, and are equally sure. */
    @ParameterizedTest
    @ValueSource(ints = {BY_MODEL, BY_TAIL})
    void theSourceThatHasBeenRightGetsTheOnlyRow(int right) {
        int[] text = new int[40];
        Arrays.fill(text, right);
        DraftTree tree = new DraftTree(Arrays.copyOf(text, 1), () -> {}, () -> {});
        for (int length = 1; length <= text.length; length++) {
            tree.commit(text, length);
            tree.expand(tree.nextRequest(1).root(), List.of(new Candidate(BY_MODEL, 0.7)));
            tree.addPrediction(new MtpDrafts(List.of(BY_TAIL), List.of(70)));
        }
        tree.startLine(0);

        assertThat(tree.take(ONE_ROW, 1, _ -> false, 0))
                .extracting(Draft::token)
                .containsExactly(right);
    }
}
