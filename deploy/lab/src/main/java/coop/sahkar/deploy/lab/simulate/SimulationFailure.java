package coop.sahkar.deploy.lab.simulate;

/** Thrown when a simulated pool violates an invariant. */
public final class SimulationFailure extends RuntimeException {
    private static final long serialVersionUID = 1;

    SimulationFailure(String message, Throwable cause) {
        super(message, cause);
    }
}
