package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.memory.KvMode;
import coop.sahkar.proto.memory.ModelFootprint;
import java.util.List;

/**
 * Decides whether some placement of models exists, from the workers' memory formula alone. It
 * shares no code with the planner, so that the planner cannot excuse its own failures. It tries the
 * donors in every order, and fills each with the next layers.
 */
final class MemoryBound {
    /** A model with an F16 KV cache of this many positions. */
    record Need(ModelFootprint footprint, Cuts cuts, int positions) {}

    /** More donors are tried only by descending size. */
    private static final int MAX_PERMUTED_DONORS = 10;

    private MemoryBound() {}

    /** True if donors that lend these amounts can hold all the models at once. */
    static boolean fits(List<Need> needs, List<Long> lentBytes) {
        int units = needs.stream().mapToInt(need -> need.cuts().units()).sum();
        if (lentBytes.size() > MAX_PERMUTED_DONORS) {
            int heldUnits = 0;
            for (long bytes : lentBytes.stream().sorted().toList().reversed()) {
                heldUnits = fill(needs, heldUnits, bytes);
            }
            return heldUnits == units;
        }
        // For each subset of the donors: the most units that it holds, counted through all models.
        int[] held = new int[1 << lentBytes.size()];
        for (int subset = 1; subset < held.length; subset++) {
            for (int last = 0; last < lentBytes.size(); last++) {
                int others = subset & ~(1 << last);
                if (others != subset) {
                    held[subset] =
                            Math.max(held[subset], fill(needs, held[others], lentBytes.get(last)));
                }
            }
        }
        return held[held.length - 1] == units;
    }

    /** Returns the number of units that are held after one more donor has taken all it can. */
    private static int fill(List<Need> needs, int heldUnits, long lentBytes) {
        long freeBytes = lentBytes;
        int offset = 0;
        for (Need need : needs) {
            int units = need.cuts().units();
            int first = Math.max(0, heldUnits - offset);
            for (int end = first + 1; end <= units; end++) {
                long bytes =
                        need.footprint()
                                .memoryBytes(
                                        need.cuts().span(first, end), need.positions(), KvMode.F16);
                if (bytes > freeBytes) {
                    return offset + end - 1;
                }
                freeBytes -= end == units ? bytes : 0;
            }
            offset += units;
        }
        return offset;
    }
}
