package coop.sahkar.worker.agent.config;

import coop.sahkar.proto.v1.RelayWish;

/** Whether connections to a worker are relayed through coordinators. */
public enum RelayMode {
    /** Only if a coordinator cannot reach the worker's endpoint. */
    AUTO,
    /** Always, so that the worker needs no inbound connections. */
    ALWAYS,
    /** Never: peers can reach the endpoint even if a coordinator cannot. */
    NEVER;

    RelayWish toWire() {
        return switch (this) {
            case AUTO -> RelayWish.RELAY_WISH_AUTO;
            case ALWAYS -> RelayWish.RELAY_WISH_ALWAYS;
            case NEVER -> RelayWish.RELAY_WISH_NEVER;
        };
    }
}
