package coop.sahkar.coordinator.replay;

import coop.sahkar.governance.Moderation.Report.Category;
import coop.sahkar.proto.Margins;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * What a replay shows about the guests who served a response. Pure.
 *
 * <p>{@link Category#FAILED_ALONE} leads to a suspension, so it requires that nothing but that
 * donor can explain the failure: no other guest, no cached rows, and no difference between
 * releases.
 *
 * @param finding empty if the response has passed
 * @param donors whom it concerns; none if only a member's worker can have caused the difference
 */
public record ReplayVerdict(Optional<Category> finding, List<String> donors) {

    /**
     * What the heads of a generation reported.
     *
     * @param format the tool call syntax and reasoning delimiters, by which the text is parsed
     * @param stopped whether it ended by a stop token or string, and not at a limit or by an error
     * @param releases the heads' releases of Sahkar and llama.cpp
     */
    public record Output(
            int promptTokens,
            int completionTokens,
            String format,
            String text,
            boolean stopped,
            Set<String> releases) {}

    /**
     * The guests who took part in a response, by donor.
     *
     * @param heads those among them who turned tokens into text
     * @param cached whether stages may have reused rows of earlier routes, and so of other guests
     */
    public record Guests(List<String> all, List<String> heads, boolean cached) {}

    /** Compares a response with its replay, whose tokens have these margins. */
    public static ReplayVerdict of(
            Guests guests, Output served, Output replayed, List<Float> margins) {
        boolean sameRelease =
                served.releases().size() == 1 && served.releases().equals(replayed.releases());

        if (served.promptTokens() != replayed.promptTokens()
                || !served.format().equals(replayed.format())
                || hasOtherText(served, replayed)) {
            return sameRelease
                    ? failure(guests.heads(), true)
                    : new ReplayVerdict(Optional.of(Category.DISPUTED), guests.heads());
        }
        double score = Margins.score(margins);
        if (score >= Margins.GROSS_SCORE) {
            return failure(guests.all(), sameRelease && !guests.cached());
        }
        return new ReplayVerdict(
                Optional.of(Category.DISPUTED).filter(_ -> score >= Margins.DISPUTED_SCORE),
                guests.all());
    }

    private static boolean hasOtherText(Output served, Output replayed) {
        if (!replayed.stopped() && replayed.completionTokens() < served.completionTokens()) {
            // The members' route has a shorter context, which may end within a character.
            int common =
                    Math.min(
                            replayed.text().replaceFirst("\uFFFD{1,3}$", "").length(),
                            served.text().length());
            return !replayed.text().regionMatches(0, served.text(), 0, common);
        }
        // The replay also has the text that a head held back when its client left.
        return !replayed.text().startsWith(served.text())
                || (served.stopped() && !replayed.stopped());
    }

    private static ReplayVerdict failure(List<String> donors, boolean attributable) {
        return new ReplayVerdict(
                Optional.of(
                        attributable && donors.size() == 1
                                ? Category.FAILED_ALONE
                                : Category.FAILED),
                donors);
    }
}
