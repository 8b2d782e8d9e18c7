package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.ByteSizes;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The result of a {@link WeekSimulation}. {@link MemoryBound} decides what memory allows.
 *
 * @param modelBytes the size of all models
 * @param lentBytes the memory of all donors
 * @param failed the requests that failed although memory allowed them
 * @param lackedMemory the requests that failed while it did not
 * @param interrupted the responses whose model was unloaded under them
 * @param moved the responses that outlasted the drain of a shard that was replaced, and got a new
 *     route
 * @param shrunkContexts how often a listed context shrank although memory allowed the previous one
 * @param shrunkContextsLackingMemory how often one shrank while it did not
 * @param dailyBytes the downloads of each day; the first day's include the publications. A public
 *     pool's leave out each donor's first shard
 * @param waitSeconds how long each answered request waited for its route, in ascending order
 * @param churn null unless the pool is public
 */
public record WeekReport(
        long seed,
        double hours,
        long modelBytes,
        long lentBytes,
        int failed,
        int lackedMemory,
        int interrupted,
        int moved,
        int loads,
        int loadsWithDownload,
        int shrunkContexts,
        int shrunkContextsLackingMemory,
        List<Long> dailyBytes,
        List<Long> waitSeconds,
        @Nullable ChurnReport churn) {
    private static final double MIN_ANSWERED_SHARE = 0.999;
    private static final double MAX_DAILY_DOWNLOAD_SHARE = 0.05;

    /** The share of requests that were answered, among those for which memory allowed it. */
    public double answeredShare() {
        return (double) waitSeconds.size() / Math.max(1, waitSeconds.size() + failed);
    }

    /**
     * The mean downloads per day after the first, as a share of the models' size, or in a public
     * pool of the held bytes.
     */
    public double dailyDownloadShare() {
        long bytes = dailyBytes.stream().skip(1).mapToLong(day -> day).sum();
        return bytes == 0
                ? 0
                : bytes
                        / (hours / 24 - 1)
                        / (churn == null ? modelBytes : Math.max(1, churn.heldBytes()));
    }

    private String downloadBase() {
        return churn == null ? "the models' bytes" : "the held bytes";
    }

    /** Returns a sentence for each target of a real-size week that this one misses. */
    public List<String> missedTargets() {
        List<String> missed = new ArrayList<>();
        if (answeredShare() < MIN_ANSWERED_SHARE) {
            missed.add(
                    String.format(
                            Locale.ROOT,
                            "Fewer than %.1f %% of the requests were answered.",
                            100 * MIN_ANSWERED_SHARE));
        }
        if (dailyDownloadShare() >= MAX_DAILY_DOWNLOAD_SHARE) {
            missed.add(
                    String.format(
                            Locale.ROOT,
                            "At least %.0f %% of %s were downloaded per day.",
                            100 * MAX_DAILY_DOWNLOAD_SHARE,
                            downloadBase()));
        }
        return missed;
    }

    public long waitSeconds(double quantile) {
        return waitSeconds.isEmpty()
                ? 0
                : waitSeconds.get((int) (quantile * (waitSeconds.size() - 1)));
    }

    public String text() {
        return String.format(
                Locale.ROOT,
                """
                seed %d, %.0f hours, %s of models, %s of lent memory
                answered: %d of %d requests for which memory allowed it (%.2f %%); %d more lacked memory
                downloaded after the first day: %.1f %% of %s per day; by day: %s
                contexts that shrank although memory allowed them: %d; %d more lacked memory
                responses interrupted by a swap: %d; rerouted after their layers moved: %d
                loads: %.1f per hour; %d of %d needed a download; %s downloaded in all
                wait: median %d s, 99th percentile %d s, longest %d s%s\
                """,
                seed,
                hours,
                ByteSizes.format(modelBytes),
                ByteSizes.format(lentBytes),
                waitSeconds.size(),
                waitSeconds.size() + failed,
                100 * answeredShare(),
                lackedMemory,
                100 * dailyDownloadShare(),
                downloadBase(),
                dailyBytes.stream().map(ByteSizes::format).collect(Collectors.joining(", ")),
                shrunkContexts,
                shrunkContextsLackingMemory,
                interrupted,
                moved,
                loads / hours,
                loadsWithDownload,
                loads,
                ByteSizes.format(dailyBytes.stream().mapToLong(day -> day).sum()),
                waitSeconds(0.5),
                waitSeconds(0.99),
                waitSeconds(1),
                churn == null ? "" : "\n" + churn.text());
    }
}
