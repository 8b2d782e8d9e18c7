package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class MarkedTextTest {
    private static final MarkedText TEXT =
            MarkedText.format(
                    "Worker %s is at 5 % of the model%s",
                    MarkedText.worker("the"), MarkedText.from("the", ": 10.0.0.7 is down", "."));

    private static String anonymized(MarkedText text) {
        return text.anonymized(id -> "#" + id.length());
    }

    @Test
    void onlyMarkedPartsAreReplacedEvenIfANameIsAnOrdinaryWord() {
        assertThat(TEXT.text()).isEqualTo("Worker the is at 5 % of the model: 10.0.0.7 is down");
        assertThat(anonymized(TEXT)).isEqualTo("Worker #3 is at 5 % of the model.");
    }

    @Test
    void anArgumentIsNeverReadAsATemplate() {
        assertThat(MarkedText.format("%s and %s", "%s", "b").text()).isEqualTo("%s and b");
    }

    @Test
    void noPrefixRevealsAMarkedPart() {
        for (int length = 0; length <= TEXT.text().length(); length++) {
            assertThat("Worker #3 is at 5 % of the model.")
                    .startsWith(anonymized(TEXT.prefix(length)));
        }
    }

    @Test
    void marksSurviveTheWireTruncationAndASecondCause() {
        Problem loss = new Problem(Problem.Kind.WORKER_LOST, TEXT, "", 0);
        Problem cause =
                loss.reworded(
                        MarkedText.from("b", "x".repeat(Limits.MAX_ERROR_CHARS), "%s is full."));

        Problem received = Wire.fromWire(Wire.toWire(loss.withoutRoute(loss).withoutRoute(cause)));

        assertThat(received.message()).hasSize(Limits.MAX_ERROR_CHARS);
        assertThat(anonymized(received.marked()))
                .isEqualTo(
                        "Worker #3 is at 5 % of the model. No other route was found: #1 is full.");
    }

    @Test
    void marksThatDoNotFitHideEverything() {
        assertThat(
                        anonymized(
                                new MarkedText(
                                        "secret", List.of(new Problem.Mention(2, 99, "a", "%s")))))
                .isEmpty();
        assertThat(
                        anonymized(
                                new MarkedText(
                                        "secret", List.of(new Problem.Mention(-1, 2, "a", "%s")))))
                .isEmpty();
    }
}
