package coop.sahkar.coordinator.audit;

import java.util.Collection;

/** Puts questions to chains of workers. */
@FunctionalInterface
public interface ProbeRunner {
    /**
     * Asks and waits for the whole answer, not for ever.
     *
     * @param avoid workers that take no part
     * @param prefer workers that take part where they can
     */
    ProbeResult ask(ProbeRequest question, Collection<String> avoid, Collection<String> prefer)
            throws InterruptedException;
}
