package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.ByteSizes;
import java.util.Arrays;
import java.util.Collection;
import java.util.Locale;

/**
 * How a week's donors came and went.
 *
 * @param medianConnections per donor and week
 * @param shortShare the share of the connections that lasted under five minutes
 * @param heldBytes the size of all loaded shards, as the mean of the days' ends
 */
public record ChurnReport(
        double medianConnections, double meanConnections, double shortShare, long heldBytes) {
    static ChurnReport of(Collection<ScheduledDonor> donors, double hours, long heldBytes) {
        // A donor's first connection is no churn.
        int[] counts =
                donors.stream()
                        .mapToInt(donor -> Math.max(0, donor.connections - 1))
                        .sorted()
                        .toArray();
        double total = Math.max(1, Arrays.stream(counts).sum());
        double weeks = hours / PoolCapacity.WEEK_HOURS;
        return new ChurnReport(
                counts[counts.length / 2] / weeks,
                total / counts.length / weeks,
                donors.stream().mapToInt(donor -> donor.shortConnections).sum() / total,
                heldBytes);
    }

    String text() {
        return String.format(
                Locale.ROOT,
                "connections per donor and week: median %.0f, mean %.0f; %.0f %% under five minutes; %s held",
                medianConnections,
                meanConnections,
                100 * shortShare,
                ByteSizes.format(heldBytes));
    }
}
