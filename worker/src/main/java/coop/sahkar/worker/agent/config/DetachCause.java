package coop.sahkar.worker.agent.config;

/** Why a worker has no control stream to a coordinator. */
public enum DetachCause {
    /** The connection failed, timed out or was closed. */
    CONNECTION_LOST,
    /** One side rejected the other's TLS certificate. */
    CERTIFICATE_REJECTED,
    /** The coordinator answered and refused the worker. */
    REFUSED,
    /** The coordinator's certificate is expired or not yet valid by this machine's clock. */
    CERTIFICATE_DATES,
    /** Another process has attached with this worker's id. */
    DUPLICATE_ID,
    /** This process has reached the same coordinator at another address. */
    SUPERSEDED
}
