package coop.sahkar.deploy.server.coordinator;

/** What a TCP tunnel sends before a caller's bytes. */
public enum TunnelMode {
    /** There is no tunnel. */
    OFF,
    /** A PROXY header, of version 1 or 2. */
    PROXY,
    /** Nothing, so its callers cannot be told apart. */
    PLAIN
}
