package coop.sahkar.worker.stage;

import java.util.List;

/**
 * What a head tells the other stages about a generation, so that they can reserve, schedule and
 * cache it.
 *
 * @param tokens the number of prompt tokens and committed tokens
 * @param cacheMillis how long a stage may cache the session if it preempts it
 * @param background whether its rows wait for those of interactive sessions
 * @param checkpoints the lengths at which stages save a recurrent state or a sliding window,
 *     ascending
 * @param images the prompt's image rows
 * @param wantsMtp whether the head can use the drafts of the tail's multi-token prediction block
 * @param standby whether the stage only prepares to replace a leaving one: it computes and logs
 *     rows, and sends nothing along the route
 */
public record GenerationProfile(
        int tokens,
        int cacheMillis,
        boolean background,
        List<Integer> checkpoints,
        ImageSpans images,
        boolean wantsMtp,
        boolean standby) {
    /** The profile of a session that no head runs, such as a warm-up. */
    public static final GenerationProfile NONE =
            new GenerationProfile(0, 0, false, List.of(), ImageSpans.NONE, false, false);

    /** The most checkpoints that a head names, and that a session keeps. */
    public static final int MAX_CHECKPOINTS = 8;

    public GenerationProfile {
        checkpoints = List.copyOf(checkpoints);
    }

    /** Returns a copy for a later point in the same generation. */
    public GenerationProfile withTokens(int count) {
        return new GenerationProfile(
                count, cacheMillis, background, checkpoints, images, wantsMtp, standby);
    }

    /** Returns the profile of a standby stage, whose rows wait for those of other sessions. */
    public GenerationProfile forStandby() {
        return new GenerationProfile(
                tokens, cacheMillis, true, checkpoints, images, wantsMtp, true);
    }

    /**
     * Returns how many rows may be computed after {@code held} before a checkpoint is due, or a
     * tile starts or ends.
     */
    public int rowsToBoundary(int held) {
        return Math.min(rowsToCheckpoint(held), images.rowsToBoundary(held));
    }

    private int rowsToCheckpoint(int held) {
        for (int length : checkpoints) {
            if (length > held) {
                return length - held;
            }
        }
        return Integer.MAX_VALUE;
    }
}
