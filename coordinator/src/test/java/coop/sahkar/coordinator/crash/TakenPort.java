package coop.sahkar.coordinator.crash;

/** Another process may take a log's port between the probe and the start. */
public final class TakenPort {
    private static final int TRIES = 5;

    private TakenPort() {}

    /** What picks a port, and opens a log there. */
    @FunctionalInterface
    public interface Opening<T, E extends Exception> {
        T open() throws E;
    }

    /** Opens it again where that has happened; any other failure is the caller's. */
    public static <T, E extends Exception> T avoided(Opening<T, E> opening) throws E {
        for (int i = 1; ; i++) {
            try {
                return opening.open();
            } catch (RuntimeException e) {
                if (i == TRIES || !String.valueOf(e.getMessage()).contains("is taken")) {
                    throw e;
                }
            }
        }
    }
}
