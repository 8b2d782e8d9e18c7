package coop.sahkar.coordinator.routing;

/** The known or estimated network latency between stages. */
@FunctionalInterface
public interface LinkCosts {
    /** No measurements: all links cost nothing. */
    LinkCosts NONE = (from, to) -> 0;

    /** The cost of a link that is known to be down; it is used only if there is no alternative. */
    long UNREACHABLE_MICROS = 30_000_000;

    /** Returns the one-way latency from one worker to another, in microseconds. */
    long micros(StageOffer from, StageOffer to);
}
