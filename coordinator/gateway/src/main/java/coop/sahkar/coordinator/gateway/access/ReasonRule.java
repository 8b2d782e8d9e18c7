package coop.sahkar.coordinator.gateway.access;

/**
 * Whether an operation needs a reason for the public record. Unless it is {@link #NONE}, the
 * interceptor attaches the request's reason to the caller. The state's rules refuse a missing
 * reason, since only they see the state that the command is applied to.
 */
public enum ReasonRule {
    NONE(""),
    OPTIONAL("optional"),
    /** The reason is a field of the request's body. */
    REQUIRED("required"),
    FOR_ADOPTED_SETTINGS("required for a value that members chose"),
    FOR_OTHERS_IF_MEMBERS_DECIDE("required against another account, once members decide"),
    FOR_EXCLUSION("required to exclude; to readmit, once members decide");

    private final String description;

    ReasonRule(String description) {
        this.description = description;
    }

    /** Returns the text for the documentation's table. */
    public String description() {
        return description;
    }
}
