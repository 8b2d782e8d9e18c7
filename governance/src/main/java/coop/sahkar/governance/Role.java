package coop.sahkar.governance;

import java.util.Locale;
import java.util.Optional;

/** The permissions of an account or API key. Every role may request completions. */
public enum Role {
    /** Administers the pool: creates and revokes any key, changes the policy and sees all usage. */
    OPERATOR,
    /** A person: creates, lists and revokes their own keys and sees their own usage. */
    MEMBER,
    /** A program that may only request completions. */
    SERVICE,
    /** A person for whom no member vouches, and who neither votes nor invites. */
    GUEST;

    /** Whether this role takes part in the co-operative's decisions. */
    public boolean votes() {
        return this == OPERATOR || this == MEMBER;
    }

    /** The lower-case name that users type. */
    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }

    public static Optional<Role> fromLabel(String label) {
        for (Role role : values()) {
            if (role.label().equals(label)) {
                return Optional.of(role);
            }
        }
        return Optional.empty();
    }
}
