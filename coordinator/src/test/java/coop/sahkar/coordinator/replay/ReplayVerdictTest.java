package coop.sahkar.coordinator.replay;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.replay.ReplayVerdict.Guests;
import coop.sahkar.coordinator.replay.ReplayVerdict.Output;
import coop.sahkar.governance.Moderation.Report.Category;
import coop.sahkar.proto.Margins;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReplayVerdictTest {
    private static final Guests ALONE = new Guests(List.of("a"), List.of("a"), false);
    private static final Guests TWO = new Guests(List.of("a", "b"), List.of("a"), false);
    private static final Output HELLO = text("Hello");
    private static final List<Float> JUNK = Collections.nCopies(10, Margins.MAX);

    private static Output text(String text) {
        return new Output(7, 2, "", text, true, Set.of("new"));
    }

    private static ReplayVerdict found(Category category, String... donors) {
        return new ReplayVerdict(Optional.of(category), List.of(donors));
    }

    @Test
    void roundingDoesNotAddUpOverALongResponse() {
        List<Float> margins =
                IntStream.range(0, 100_000).mapToObj(i -> i % 10 == 0 ? 0.5f : 0).toList();

        assertThat(ReplayVerdict.of(ALONE, HELLO, HELLO, margins).finding()).isEmpty();
    }

    @Test
    void oneSentenceInALongResponseFails() {
        List<Float> margins =
                IntStream.range(0, 100_000).mapToObj(i -> i / 12 == 500 ? 3f : 0).toList();

        assertThat(ReplayVerdict.of(ALONE, HELLO, HELLO, margins))
                .isEqualTo(found(Category.FAILED_ALONE, "a"));
    }

    @Test
    void oneTokenIsOnlyDisputed() {
        assertThat(ReplayVerdict.of(ALONE, HELLO, HELLO, List.of(Margins.MAX)))
                .isEqualTo(found(Category.DISPUTED, "a"));
    }

    @Test
    void otherGuestsCachesAndReleasesCanExplainAFailure() {
        Output older = new Output(7, 2, "", "Hello", true, Set.of("old"));

        assertThat(ReplayVerdict.of(TWO, HELLO, HELLO, JUNK))
                .isEqualTo(found(Category.FAILED, "a", "b"));
        assertThat(
                        List.of(
                                ReplayVerdict.of(
                                        new Guests(List.of("a"), List.of(), true),
                                        HELLO,
                                        HELLO,
                                        JUNK),
                                ReplayVerdict.of(ALONE, older, HELLO, JUNK)))
                .containsOnly(found(Category.FAILED, "a"));
        assertThat(ReplayVerdict.of(ALONE, older, text("Hi"), JUNK))
                .isEqualTo(found(Category.DISPUTED, "a"));
    }

    @Test
    void onlyAHeadAnswersForTheTextThePromptAndTheFormat() {
        assertThat(
                        List.of(
                                text("Hello. Buy now!"),
                                new Output(30, 2, "", "Hello", true, Set.of("new")),
                                new Output(7, 2, "other tags", "Hello", true, Set.of("new"))))
                .allSatisfy(served -> {
                    assertThat(ReplayVerdict.of(TWO, served, HELLO, List.of()))
                            .isEqualTo(found(Category.FAILED_ALONE, "a"));
                    assertThat(
                                    ReplayVerdict.of(
                                                    new Guests(List.of("b"), List.of(), false),
                                                    served,
                                                    HELLO,
                                                    JUNK)
                                            .donors())
                            .isEmpty();
                });
    }

    @Test
    void aHeadMustNotEndAResponseThatTheModelContinues() {
        Output cutOff = new Output(7, 2, "", "Hello", false, Set.of("new"));
        assertThat(ReplayVerdict.of(TWO, HELLO, cutOff, List.of()))
                .isEqualTo(found(Category.FAILED_ALONE, "a"));
        assertThat(ReplayVerdict.of(TWO, cutOff, HELLO, List.of()).finding()).isEmpty();
    }

    @Test
    void aReplayThatTheMembersContextCutsShortShowsOnlyItsOwnPart() {
        Output cutShort = new Output(7, 1, "", "He\uFFFD", false, Set.of("new"));

        assertThat(List.of(text("Heß"), text("H")))
                .allSatisfy(served ->
                        assertThat(ReplayVerdict.of(ALONE, served, cutShort, List.of()).finding())
                                .isEmpty());
        assertThat(ReplayVerdict.of(ALONE, text("Buy now"), cutShort, List.of()))
                .isEqualTo(found(Category.FAILED_ALONE, "a"));
        assertThat(ReplayVerdict.of(ALONE, HELLO, cutShort, JUNK))
                .isEqualTo(found(Category.FAILED_ALONE, "a"));
    }

    @Test
    void aClientMayLeaveWhileTheHeadHoldsTextBack() {
        assertThat(List.of("", "caf"))
                .allSatisfy(served ->
                        assertThat(
                                        ReplayVerdict.of(
                                                        ALONE,
                                                        text(served),
                                                        text("café"),
                                                        List.of())
                                                .finding())
                                .isEmpty());
    }
}
