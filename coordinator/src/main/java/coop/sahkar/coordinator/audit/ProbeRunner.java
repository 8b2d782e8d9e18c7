package coop.sahkar.coordinator.audit;

import java.util.Collection;

/** Runs probe requests on routes of workers. */
@FunctionalInterface
public interface ProbeRunner {
    /**
     * Runs a probe and waits, with a timeout, for the full completion.
     *
     * @param avoid workers that must not be in the route
     * @param prefer workers to include in the route where possible
     */
    ProbeResult run(ProbeRequest probe, Collection<String> avoid, Collection<String> prefer)
            throws InterruptedException;
}
