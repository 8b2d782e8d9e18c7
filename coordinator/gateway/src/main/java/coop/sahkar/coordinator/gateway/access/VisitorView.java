package coop.sahkar.coordinator.gateway.access;

import coop.sahkar.coordinator.gateway.page.PageVisibility;

/**
 * The values of {@code --public-visibility} at which a permitted visitor or guest gets a response.
 * Below {@code names}, every response has labels in place of names and addresses.
 */
public enum VisitorView {
    LABELS("all but names"),
    LABELS_UNLESS_NONE("all but names; nothing at `none`"),
    LABELS_UNLESS_NONE_AND_PUBLIC("all but names; nothing at `none` if the pool has a public name"),
    LABELS_UNLESS_NONE_AND_KEY_REQUIRED(
            "all but names; nothing at `none` if the key is invalid or `anonymous` is off"),
    NAMES_ONLY("nothing below `names`"),
    /** The service refuses a guest's request for more than the guest's own data. */
    LABELS_UNLESS_NONE_OR_OWN(
            "all but names; nothing at `none`; a guest's own account at any level"),
    /** The interceptor refuses a guest's request for more than the guest's own data. */
    NAMES_OR_OWN("nothing below `names`; a guest's own account at any level"),
    /** A coordinator that joins a pool without TLS has no credentials. */
    NAMES_OR_DIRECT("nothing below `names`, unless the caller connects directly without TLS");

    private final String description;

    VisitorView(String description) {
        this.description = description;
    }

    /** Returns the text for the documentation's table. */
    public String description() {
        return description;
    }

    boolean refuses(Requester requester) {
        boolean seesNothing = requester.visibility() == PageVisibility.NOTHING;
        boolean seesNames = requester.visibility() == PageVisibility.NAMES;
        return switch (this) {
            case LABELS -> false;
            case LABELS_UNLESS_NONE -> seesNothing;
            case LABELS_UNLESS_NONE_AND_PUBLIC ->
                    seesNothing && requester.poolHasPublicName() && !requester.hasCertificate();
            case LABELS_UNLESS_NONE_AND_KEY_REQUIRED -> seesNothing && requester.lacksValidKey();
            case LABELS_UNLESS_NONE_OR_OWN -> seesNothing && !requester.guest();
            case NAMES_ONLY -> !seesNames;
            case NAMES_OR_OWN -> !seesNames && !requester.guest();
            case NAMES_OR_DIRECT -> !seesNames && !requester.directPlaintext();
        };
    }
}
