package coop.sahkar.governance.vote;

import java.util.Arrays;
import java.util.Locale;
import java.util.stream.Collectors;

/**
 * What a proposal asks for.
 *
 * @param subject what the kind applies to; empty for a change of the policy
 */
public record Motion(Kind kind, String subject) {
    /** Applies the proposal's settings. */
    public static final Motion POLICY = new Motion(Kind.POLICY, "");

    /** Whether a subject says where a model is, on a hub or in a file. A model's id does not. */
    public static boolean isModelReference(String subject) {
        return subject.contains("/");
    }

    /** The kinds of proposal, and what their subject is. */
    public enum Kind {
        POLICY,
        /** A model's id, or a reference that a coordinator can publish. */
        PUBLISH,
        /** A model's id. */
        WITHDRAW,
        /** Account names, separated by commas. */
        ADMIT,
        /** A member's name. */
        EXPEL,
        /** The name of the member who becomes an operator. */
        APPOINT,
        /** An operator's name. */
        RECALL,
        /** The index of an operator's action, or of a key replacement request, in the record. */
        OVERTURN,

        /** Like {@link #PUBLISH}, for a model that takes its name from a published one. */
        REPLACE,

        /** A member's name and the device id of their pending key replacement, as NAME:DEVICE. */
        APPROVE_KEY;

        /** The lower-case name in the API, the log and the record. */
        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }

        /**
         * Parses a label.
         *
         * @throws IllegalArgumentException if there is no such kind
         */
        public static Kind fromLabel(String label) {
            return Arrays.stream(values())
                    .filter(kind -> kind.label().equals(label))
                    .findFirst()
                    .orElseThrow(() ->
                            new IllegalArgumentException(
                                    "the kind of a proposal is one of "
                                            + Arrays.stream(values())
                                                    .map(Kind::label)
                                                    .collect(Collectors.joining(", "))));
        }
    }
}
