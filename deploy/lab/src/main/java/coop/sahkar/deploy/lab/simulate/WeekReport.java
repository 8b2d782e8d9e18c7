package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.proto.ByteSizes;
import java.util.List;
import java.util.Locale;

/**
 * The result of a {@link WeekSimulation}.
 *
 * @param failed the requests that failed although the online donors had the memory
 * @param lackedMemory the requests that failed while they had not
 * @param interrupted the responses whose model was unloaded under them
 * @param moved the responses that outlasted the drain of a shard that was replaced, and got a new
 *     route
 * @param waitSeconds how long each answered request waited for its route, in ascending order
 */
public record WeekReport(
        long seed,
        double hours,
        int failed,
        int lackedMemory,
        int interrupted,
        int moved,
        int loads,
        int loadsWithDownload,
        long downloadedBytes,
        List<Long> waitSeconds) {

    /** The share of requests that were answered, among those for which memory allowed it. */
    public double answeredShare() {
        return (double) waitSeconds.size() / Math.max(1, waitSeconds.size() + failed);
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
                seed %d, %.0f hours
                answered: %d of %d requests for which memory allowed it (%.2f %%); %d more lacked memory
                responses interrupted by a swap: %d; rerouted after their layers moved: %d
                loads: %.1f per hour; %d of %d needed a download; %s downloaded in all
                wait: median %d s, 99th percentile %d s, longest %d s\
                """,
                seed,
                hours,
                waitSeconds.size(),
                waitSeconds.size() + failed,
                100 * answeredShare(),
                lackedMemory,
                interrupted,
                moved,
                loads / hours,
                loadsWithDownload,
                loads,
                ByteSizes.format(downloadedBytes),
                waitSeconds(0.5),
                waitSeconds(0.99),
                waitSeconds(1));
    }
}
