package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.audit.LayerCheck.Verdict;
import coop.sahkar.coordinator.audit.LayerCheck.Witness;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.Span;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LayerCheckTest {
    private static final Span LAYER = new Span(3, 4);

    /** Equal letters are equal results, and N is NaN. A lower-case letter is a guest's. */
    @ParameterizedTest
    @CsvSource({
        "A, 2, A, PASSED, 1",
        "A, 2, BA, PASSED, 2",
        "A, 2, NA, PASSED, 2",
        "A, 2, BBA, FAULTY, 2",
        "A, 2, BCB, FAULTY, 3",
        "A, 2, B, DISPUTED, 1",
        "A, 2, BC, DISPUTED, 2",
        "A, 2, NN, DISPUTED, 2",
        "A, 2, bb, UNDECIDED, 2",
        "A, 2, a, PASSED, 1",
        "A, 2, Baaa, DISPUTED, 4",
        "A, 2, Baab, FAULTY, 4",
        "A, 2, bbbA, PASSED, 4",
        "A, 2, bbB, FAULTY, 3",
        "A, 5, BB, FAULTY, 2",
        "A, 5, BBBBAAAA, PASSED, 8",
        "A, 5, BBBBBA, FAULTY, 5",
        "A, 2, '', UNDECIDED, 0",
        "N, 2, A, FAULTY, 1",
        "N, 2, NNA, UNDECIDED, 2",
        "N, 2, N, UNDECIDED, 1",
        "N, 2, NAAA, FAULTY, 4"
    })
    void witnessesAreAskedUntilTheyDecide(
            char claim, int quorum, String votes, Verdict expected, int needed) {
        LayerCheck check = check(quorum);
        check.onClaim(new CheckBoard.Computed(LAYER, result(claim), ByteString.EMPTY));
        int asked = 0;
        for (; asked < votes.length() && check.verdict(false).isEmpty(); asked++) {
            char vote = votes.charAt(asked);
            check.onAsked(new Witness("w" + asked, "party" + asked, Character.isUpperCase(vote)));
            check.onVote("w" + asked, result(Character.toUpperCase(vote)));
        }
        assertThat(check.verdict(false).or(() -> check.verdict(true))).contains(expected);
        assertThat(asked).isEqualTo(needed);
    }

    @Test
    void aSubjectChoosesOtherLayersOnlyWithASuspectResultFromItsOwnShard() {
        LayerCheck check = check(2);
        check.onClaim(new CheckBoard.Computed(new Span(2, 3), result('A'), ByteString.EMPTY));
        check.onClaim(new CheckBoard.Computed(new Span(6, 7), result('N'), ByteString.EMPTY));
        assertThat(check.hasClaim()).isFalse();
        check.onClaim(new CheckBoard.Computed(new Span(2, 3), result('N'), ByteString.EMPTY));
        assertThat(check.layers().span()).isEqualTo(new Span(2, 3));
    }

    @Test
    void aStrangersMachinesHaveOneVote() {
        LayerCheck check = check(2);
        check.onAsked(new Witness("w1", "asha", false));
        assertThat(check.mayAsk(new Witness("w2", "asha", false))).isFalse();
        assertThat(check.mayAsk(new Witness("w3", "bela", false))).isTrue();
    }

    private static LayerCheck check(int quorum) {
        return new LayerCheck(
                "subject",
                new HeldShard("m@1", LAYER),
                new Span(2, 6),
                1,
                quorum,
                LayerCheck.Kind.ROUTINE);
    }

    static Fingerprints result(char letter) {
        Random random = new Random(letter * 7919L);
        Fingerprints.Builder builder = new Fingerprints.Builder();
        for (int row = 0; row < Fingerprints.ROWS; row++) {
            float[] values = new float[64];
            for (int i = 0; i < values.length; i++) {
                values[i] = letter == 'N' ? Float.NaN : (float) random.nextGaussian();
            }
            builder.set(0, row, values);
        }
        return builder.build();
    }
}
