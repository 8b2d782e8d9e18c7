package coop.sahkar.deploy.server.demo;

/** The demo cannot continue; the message is meant for the user. */
public final class DemoException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public DemoException(String message) {
        super(message);
    }

    public DemoException(String message, Throwable cause) {
        super(message, cause);
    }
}
