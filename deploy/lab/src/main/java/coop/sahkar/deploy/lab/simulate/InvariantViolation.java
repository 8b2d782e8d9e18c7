package coop.sahkar.deploy.lab.simulate;

/** Thrown when a simulation invariant does not hold. */
final class InvariantViolation extends RuntimeException {
    private static final long serialVersionUID = 1;

    InvariantViolation(String message) {
        super(message);
    }
}
