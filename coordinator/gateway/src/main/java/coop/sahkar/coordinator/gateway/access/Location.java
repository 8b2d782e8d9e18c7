package coop.sahkar.coordinator.gateway.access;

/**
 * Which coordinator runs an operation. If that one cannot be reached, the coordinator that received
 * the request runs it, and reports what it cannot do.
 */
public enum Location {
    /** The coordinator that received the request. */
    LOCAL(""),

    /** For reads of the leader's soft state. They wait for an election, and are retried. */
    LEADER("the leader"),

    /**
     * For operations that any coordinator can run, but whose soft state, such as a limit on
     * attempts, should be in one place. They do not wait for an election.
     */
    PREFER_LEADER("the leader, if reachable"),

    CA_KEY_HOLDER("one with the CA key"),

    /**
     * The coordinator that has the response, stream, job or file that the request names; for a
     * list, all of them. Only the handler can find that name, so it calls the forwarder.
     */
    OWNER("the owner");

    private final String description;

    Location(String description) {
        this.description = description;
    }

    /** Returns the text for the documentation's table. */
    public String description() {
        return description;
    }
}
