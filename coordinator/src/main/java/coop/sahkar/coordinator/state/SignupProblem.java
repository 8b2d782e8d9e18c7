package coop.sahkar.coordinator.state;

import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/** Why a sign-up is refused. The messages are part of the replicated state. */
public enum SignupProblem {
    INVITATION_UNKNOWN(
            "This invitation link is not known here. Check that you copied all of it, or ask for a new one."),
    INVITATION_EXPIRED("This invitation has expired. Ask for a new link."),
    INVITATION_REVOKED("This invitation was revoked. Ask for a new link."),
    INVITATION_USED(
            "This invitation has already been used. If that was you, sign in with your API key; otherwise ask for a new link."),
    NAME_INVALID(
            "A name has 1 to 40 characters, with at least one letter of any script, as in Asha Devi. It may also have digits, spaces and . _ - @."),
    NAME_TAKEN("This name is taken or reserved. Choose another."),
    SIGNUP_CLOSED("This pool accepts new members by invitation only. Ask its operator for a link."),
    SIGNUP_PAUSED("The operators have paused sign-up for guests. Try again later."),
    ADDRESS_BLOCKED("The operators have blocked sign-up from your network. Try again later."),
    ACCOUNT_SUSPENDED("This account is suspended. Ask the pool's operators."),
    RECOVERY_CODE_UNKNOWN(
            "No account has this recovery code. Check that you typed all of it, and that it is your newest; an account that was deleted or has expired cannot be recovered."),
    SIGNUP_FULL("This pool has no room for more accounts. Contact its operator.");

    private final String message;

    SignupProblem(String message) {
        this.message = message;
    }

    /** The error code in the HTTP API. */
    public String code() {
        return name().toLowerCase(Locale.ROOT);
    }

    public String message() {
        return message;
    }

    public Refusal toRefusal() {
        return new Refusal(Refusal.Reason.INVALID, message);
    }

    /** The inverse of {@link #toRefusal}; empty for any other refusal. */
    public static Optional<SignupProblem> of(Refusal refusal) {
        return Arrays.stream(values()).filter(p -> p.toRefusal().equals(refusal)).findFirst();
    }
}
