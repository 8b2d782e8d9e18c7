package coop.sahkar.deploy.lab.simulate;

import java.lang.management.CompilationMXBean;
import java.lang.management.GarbageCollectorMXBean;
import java.lang.management.ManagementFactory;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The real time that one plan took. CPU time is recorded separately, because wall time also
 * includes scheduling delay, GC pauses and competition from the JIT compiler.
 *
 * @param number the plan's number at its coordinator, from 1
 * @param wallNanos the elapsed time
 * @param cpuNanos the thread's CPU time; equal to the wall time if unsupported
 * @param gcMillis garbage collection time during the plan
 * @param jitMillis JIT compilation time during the plan, in other threads
 */
record PlanTime(long number, long wallNanos, long cpuNanos, long gcMillis, long jitMillis) {

    /** Reads all clocks. */
    static PlanTime now() {
        var threads = ManagementFactory.getThreadMXBean();
        long wall = System.nanoTime();
        boolean hasCpuTime = threads.isCurrentThreadCpuTimeSupported();
        long totalGcMillis = 0;
        for (GarbageCollectorMXBean collector : ManagementFactory.getGarbageCollectorMXBeans()) {
            totalGcMillis += Math.max(0, collector.getCollectionTime());
        }
        @Nullable CompilationMXBean compiler = ManagementFactory.getCompilationMXBean();
        return new PlanTime(
                0,
                wall,
                hasCpuTime ? threads.getCurrentThreadCpuTime() : wall,
                totalGcMillis,
                compiler == null ? 0 : compiler.getTotalCompilationTime());
    }

    /** The time elapsed since this reading, labelled with a plan number. */
    PlanTime elapsed(long planNumber) {
        PlanTime end = now();
        return new PlanTime(
                planNumber,
                end.wallNanos - wallNanos,
                end.cpuNanos - cpuNanos,
                end.gcMillis - gcMillis,
                end.jitMillis - jitMillis);
    }

    String text() {
        return String.format(
                Locale.ROOT,
                "number %d, %.1f ms: %.1f ms CPU time, %d ms GC, %d ms JIT compilation",
                number,
                wallNanos / 1e6,
                cpuNanos / 1e6,
                gcMillis,
                jitMillis);
    }
}
