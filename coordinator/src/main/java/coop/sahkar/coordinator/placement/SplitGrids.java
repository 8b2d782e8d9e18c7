package coop.sahkar.coordinator.placement;

import coop.sahkar.proto.Cuts;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Enumerates the splits (grids) of a model that are worth trying: fewest stages first, then the
 * most even.
 */
final class SplitGrids {
    /** A model with more units than this is split at only some of its possible points. */
    private static final int MAX_SEGMENTS = 10;

    private static final int MAX_GRIDS_PER_STAGE_COUNT = 24;

    private SplitGrids() {}

    /** Returns each split as its layer boundaries, including 0 and the layer count. */
    static List<int[]> candidates(Cuts cuts, int minStages, int maxStages) {
        int[] splitPoints = splitPoints(cuts);
        List<int[]> all = new ArrayList<>();
        for (int stages = minStages;
                stages <= Math.min(maxStages, splitPoints.length - 1);
                stages++) {
            List<int[]> grids = new ArrayList<>();
            int[] grid = new int[stages + 1];
            grid[stages] = cuts.blockCount();
            choose(splitPoints, 1, 1, grid, grids);
            grids.sort(Comparator.comparingInt(SplitGrids::unevenness));
            all.addAll(grids.subList(0, Math.min(MAX_GRIDS_PER_STAGE_COUNT, grids.size())));
        }
        return all;
    }

    /** Returns the boundaries of the finest split that is considered. */
    static int[] splitPoints(Cuts cuts) {
        int parts = Math.min(cuts.units(), MAX_SEGMENTS);
        return IntStream.rangeClosed(0, parts)
                .map(i -> cuts.blockOf(cuts.units() * i / parts))
                .toArray();
    }

    private static void choose(
            int[] splitPoints, int next, int stage, int[] grid, List<int[]> found) {
        if (stage == grid.length - 1) {
            found.add(grid.clone());
            return;
        }
        int remaining = grid.length - 1 - stage;
        for (int i = next; i <= splitPoints.length - 1 - remaining; i++) {
            grid[stage] = splitPoints[i];
            choose(splitPoints, i + 1, stage + 1, grid, found);
        }
    }

    private static int unevenness(int[] grid) {
        int longest = 0;
        int shortest = Integer.MAX_VALUE;
        for (int i = 1; i < grid.length; i++) {
            longest = Math.max(longest, grid[i] - grid[i - 1]);
            shortest = Math.min(shortest, grid[i] - grid[i - 1]);
        }
        return longest * 2 - shortest;
    }
}
