package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Problem;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The results of one simulation run.
 *
 * @param seed the run's seed
 * @param simulatedSeconds the virtual duration
 * @param seconds the real duration
 * @param events the number of events
 * @param traceHash equal for identical runs
 * @param availability the fraction of time in which models were usable
 * @param gapMillis the durations of outages of models that had been covered
 * @param plans the real time of each plan
 * @param generation the number of placements adopted
 * @param fetches the number of shards fetched
 * @param fetchedBytes their total size
 * @param requested generations requested
 * @param finished generations completed
 * @param repaired completed generations that changed their route
 * @param preemptions how often a stage paused a generation for lack of KV cache
 * @param rejected requests rejected immediately, by kind
 * @param failed generations that failed after starting, by kind
 * @param pauseMillis the stalls that clients saw, from the last token before a repair to the first
 *     after it
 * @param tokens tokens committed in total
 * @param tokensRequested tokens requested in total
 * @param tokenCapacity tokens that the available memory bandwidth could have decoded without
 *     batching
 * @param drainMillis the times from the start of a worker's drain to its exit
 * @param incompleteDrains draining workers that exited before handing over all shards
 * @param firstAssignmentMillis the times from a worker's start to its first shard
 * @param workersRejected how often the pool rejected a worker
 * @param reuse the recomputation that was avoided
 * @param restricted the generations with a {@code served_by} list
 * @param queues the fullest queues; null unless the scenario has real sizes
 * @param routes the number of routes selected
 * @param multiStageRoutes routes in which one worker is several stages
 * @param faults injected faults, by kind
 */
public record SimulationReport(
        long seed,
        double simulatedSeconds,
        double seconds,
        long events,
        long traceHash,
        double availability,
        List<Long> gapMillis,
        List<PlanTime> plans,
        long generation,
        int fetches,
        long fetchedBytes,
        int requested,
        int finished,
        int repaired,
        long preemptions,
        SortedMap<Problem.Kind, Integer> rejected,
        SortedMap<Problem.Kind, Integer> failed,
        List<Long> pauseMillis,
        long tokens,
        long tokensRequested,
        double tokenCapacity,
        List<Long> drainMillis,
        int incompleteDrains,
        List<Long> firstAssignmentMillis,
        int workersRejected,
        Reuse reuse,
        Restricted restricted,
        @Nullable Queues queues,
        int routes,
        int multiStageRoutes,
        SortedMap<String, Integer> faults) {

    /**
     * The recomputation avoided by prefix caching, handovers and boundary logs.
     *
     * @param turns follow-up turns of chats
     * @param rowsReused positions served from the prefix cache
     * @param migrated sessions that moved to a standby route from a draining worker
     * @param rowsMigrated the positions of those sessions
     * @param failedMigrations sessions whose standby route failed
     * @param pagesWritten boundary log pages spilled to disk
     * @param pagesRead pages read back
     */
    public record Reuse(
            int turns,
            long rowsReused,
            long migrated,
            long rowsMigrated,
            long failedMigrations,
            int pagesWritten,
            int pagesRead) {}

    /** The most bytes that waited at one worker, at the given sizes. */
    public record Queues(RealSize size, long inboundBytes, long outboundBytes) {
        private static @Nullable Queues of(World world) {
            RealSize size = world.scenario().realSize();
            SimulationStats stats = world.stats();
            return size == null
                    ? null
                    : new Queues(size, stats.maxInboundBytes, stats.maxOutboundBytes);
        }

        private void addTo(Table table) {
            table.row(
                    "sizes",
                    format(
                            "width %d, %d tokens, up to %d ms per row",
                            size.width(), size.tokens(), size.rowMillis()));
            table.row(
                    "fullest queues",
                    format(
                            "%s received, %s to send",
                            ByteSizes.format(inboundBytes), ByteSizes.format(outboundBytes)));
        }
    }

    /**
     * Counts restricted generations, and the frames whose receiver was checked.
     *
     * @param membersOnly the started ones that allow all members' workers, and no other
     * @param atGuests the unrestricted sessions that reached a guest's worker
     */
    public record Restricted(
            int started, int finished, int repaired, long frames, int membersOnly, int atGuests) {
        private void addTo(Table table) {
            if (started > 0) {
                table.row(
                        "restricted",
                        format(
                                "%d started, %d finished (%d after a repair), %d frames checked",
                                started, finished, repaired, frames));
                table.row(
                        "guests",
                        format(
                                "%d generations for members' workers only; %d @anyone sessions reached a guest's worker",
                                membersOnly, atGuests));
            }
        }
    }

    static SimulationReport of(World world, long nanos) {
        world.collectStats();
        SimulationStats stats = world.stats();
        return new SimulationReport(
                world.scenario().seed(),
                world.simulatedSeconds(),
                nanos / 1e9,
                world.scheduler().eventCount(),
                world.trace().hash(),
                world.availability(),
                world.coverage().gapMillis(),
                List.copyOf(stats.plans),
                world.log().committed().placement().generation(),
                stats.fetches,
                stats.fetchedBytes,
                stats.requested,
                stats.finished,
                stats.finishedAfterRepair,
                stats.preemptions,
                new TreeMap<>(stats.rejections),
                new TreeMap<>(stats.failures),
                List.copyOf(stats.pauseMillis),
                stats.tokens,
                stats.tokensRequested,
                stats.tokenCapacity,
                List.copyOf(stats.drainMillis),
                stats.incompleteDrains,
                List.copyOf(stats.firstAssignmentMillis),
                stats.workersRejected,
                new Reuse(
                        stats.turns,
                        stats.rowsReused,
                        stats.migrated,
                        stats.rowsMigrated,
                        stats.failedMigrations,
                        stats.pagesWritten,
                        stats.pagesRead),
                world.owners().counts(),
                Queues.of(world),
                stats.routes,
                stats.multiStageRoutes,
                new TreeMap<>(stats.faults));
    }

    /**
     * The smallest value that the given fraction of the samples do not exceed; 0 without samples.
     */
    static long percentile(List<Long> samples, double fraction) {
        if (samples.isEmpty()) {
            return 0;
        }
        List<Long> sorted = samples.stream().sorted().toList();
        int index = (int) Math.ceil(fraction * sorted.size()) - 1;
        return sorted.get(Math.clamp(index, 0, sorted.size() - 1));
    }

    /** Formats the report for the terminal. */
    public String text() {
        Table table = new Table("what", "how much");
        table.row(
                "seed " + seed,
                format(
                        "%.0f simulated seconds in %.1f s, %d events",
                        simulatedSeconds, seconds, events));
        table.row("faults", faults);
        table.row("models usable", format("%.3f %% of their time", 100 * availability));
        table.row("gaps", gapMillis.size() + formatPercentiles(gapMillis, 1000, "s"));
        List<Long> wall = plans.stream().map(PlanTime::wallNanos).toList();
        List<Long> cpu = plans.stream().map(PlanTime::cpuNanos).toList();
        table.row("placements", generation);
        table.row("plans", plans.size() + formatPercentiles(wall, 1e6, "ms"));
        table.row("plan CPU time", formatPercentiles(cpu, 1e6, "ms").replaceFirst("^, ", ""));
        plans.stream()
                .max(Comparator.comparingLong(PlanTime::wallNanos))
                .ifPresent(slowest -> table.row("slowest plan", slowest.text()));
        table.row("fetched", fetches + " shards, " + ByteSizes.format(fetchedBytes));
        table.row(
                "generations",
                format(
                        "%d requested, %d finished (%d after a repair), rejected %s, failed %s",
                        requested, finished, repaired, rejected, failed));
        table.row(
                "routes",
                format("%d, %d with a worker in several stages", routes, multiStageRoutes));
        table.row("pauses", pauseMillis.size() + formatPercentiles(pauseMillis, 1000, "s"));
        double time = Math.max(1, simulatedSeconds);
        table.row(
                "tokens per second",
                format(
                        "%.1f served of %.1f requested; bandwidth for %.0f",
                        tokens / time, tokensRequested / time, tokenCapacity / time));
        table.row(
                "drains",
                format("%d, %d of them incomplete", drainMillis.size(), incompleteDrains)
                        + formatPercentiles(drainMillis, 1000, "s until exit"));
        table.row(
                "newcomers",
                firstAssignmentMillis.size()
                        + formatPercentiles(firstAssignmentMillis, 1000, "s until first shard"));
        table.row("preemptions", preemptions);
        table.row("workers rejected", workersRejected);
        addReuse(table);
        restricted.addTo(table);
        if (queues != null) {
            queues.addTo(table);
        }
        table.row("trace", Long.toHexString(traceHash));
        return table.toString();
    }

    private void addReuse(Table table) {
        table.row(
                "next turns",
                format(
                        "%d; %d positions came from the prefix cache, including shared prefixes",
                        reuse.turns, reuse.rowsReused));
        table.row(
                "handovers",
                format(
                        "%d sessions, %d positions; %d sessions were recomputed instead",
                        reuse.migrated, reuse.rowsMigrated, reuse.failedMigrations));
        table.row(
                "log pages",
                format("%d written to disk, %d read back", reuse.pagesWritten, reuse.pagesRead));
    }

    private static String formatPercentiles(List<Long> samples, double unit, String name) {
        if (samples.isEmpty()) {
            return "";
        }
        return format(
                ", p50 %.1f, p95 %.1f, p99 %.1f, max %.1f %s",
                percentile(samples, 0.5) / unit,
                percentile(samples, 0.95) / unit,
                percentile(samples, 0.99) / unit,
                percentile(samples, 1) / unit,
                name);
    }

    @SuppressWarnings({"FormatStringAnnotation", "AnnotateFormatMethod"})
    private static String format(String format, Object... values) {
        return String.format(Locale.ROOT, format, values);
    }
}
