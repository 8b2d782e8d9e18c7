package coop.sahkar.coordinator.crash;

import coop.sahkar.coordinator.crash.CrashRunner.CrashState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Selects the crash points to check: one of each kind, chosen by a seed, or all of them with {@code
 * -Dsahkar.campaign=true}. {@code -Dsahkar.crash.seed=N} selects another sample.
 */
final class CrashSample {
    private static final long SEED = Long.getLong("sahkar.crash.seed", 1);
    private static final boolean ALL = Boolean.getBoolean("sahkar.campaign");

    private CrashSample() {}

    /** The option that reproduces this sample, for failure messages. */
    static String seed() {
        return "-Dsahkar.crash.seed=" + SEED;
    }

    /** The crash points to check after a kill. */
    static List<CrashState> of(List<CrashState> all) {
        return sample(all, all.size());
    }

    /** At most {@code max} crash points at which an operation needs disk space. */
    static List<CrashState> needingSpace(List<CrashState> all, int max) {
        return sample(
                all.stream().filter(one -> one.before().matches("open|write|mkdir")).toList(), max);
    }

    private static List<CrashState> sample(List<CrashState> all, int max) {
        if (ALL) {
            return all;
        }
        Random random = new Random(SEED);
        Map<String, List<CrashState>> kinds =
                all.stream()
                        .collect(
                                Collectors.groupingBy(
                                        CrashState::kind, TreeMap::new, Collectors.toList()));
        List<CrashState> selected = new ArrayList<>();
        for (List<CrashState> alike : kinds.values()) {
            selected.add(alike.get(random.nextInt(alike.size())));
        }
        Collections.shuffle(selected, random);
        return selected.subList(0, Math.min(max, selected.size()));
    }
}
