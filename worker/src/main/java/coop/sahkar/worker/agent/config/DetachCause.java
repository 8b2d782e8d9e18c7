package coop.sahkar.worker.agent.config;

/** Why a worker has no control stream to a coordinator. */
public enum DetachCause {
    /** The connection failed, timed out or was closed. */
    CONNECTION_LOST,
    /** One side rejected the other's TLS certificate. */
    CERTIFICATE_REJECTED,
    /** The coordinator answered and refused the worker. */
    REFUSED
}
