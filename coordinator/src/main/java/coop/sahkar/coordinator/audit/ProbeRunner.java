package coop.sahkar.coordinator.audit;

import java.util.Collection;
import java.util.List;

/** Runs probe requests on routes of workers. */
public interface ProbeRunner {
    /**
     * Runs a probe and waits, with a timeout, for the full completion.
     *
     * @param avoid workers that must not be in the route
     * @param prefer workers to include in the route where possible
     */
    ProbeResult run(ProbeRequest probe, Collection<String> avoid, Collection<String> prefer)
            throws InterruptedException;

    /**
     * True if, on a route like that of {@link #run}, the first of these tokens that differs from
     * the output is so close behind the best that rounding explains it: 8-bit rows on a slow link,
     * or other batches.
     */
    boolean isNearTie(
            ProbeRequest probe,
            Collection<String> avoid,
            Collection<String> prefer,
            List<Integer> tokens)
            throws InterruptedException;
}
