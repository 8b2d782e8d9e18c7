package coop.sahkar.coordinator.gateway.core;

/** Thrown when the gateway cannot start. The message is written for the operator. */
public final class GatewayException extends RuntimeException {
    public GatewayException(String message, Throwable cause) {
        super(message, cause);
    }
}
