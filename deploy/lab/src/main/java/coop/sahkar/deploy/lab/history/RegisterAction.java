package coop.sahkar.deploy.lab.history;

/** An action on a register, together with its result. */
public sealed interface RegisterAction {
    /** A read that observed this value; a rejected swap also counts as one. */
    record Read(String value) implements RegisterAction {}

    /** An unconditional write. */
    record Write(String value) implements RegisterAction {}

    /** A successful compare-and-swap. */
    record Swap(String expected, String value) implements RegisterAction {}
}
