package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;

/** A coordinator's address as people copy it: from a browser, a client's settings, or a list. */
final class CoordinatorAddressParser {
    private CoordinatorAddressParser() {}

    /**
     * Reads {@code HOST:PORT}, {@code HOST}, or an address that a coordinator tells of itself, such
     * as {@code https://HOST:PORT/v1}. Whether it is encrypted, certificates say.
     *
     * @throws IllegalArgumentException in a sentence, if it is none of these
     */
    static CoordinatorAddress read(String written) {
        String place = Endpoint.bare(written).replaceFirst("/v1$", "");
        boolean bareIpv6 = place.matches("[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*");
        return CoordinatorAddress.parse(bareIpv6 ? "[" + place + "]" : place);
    }

    /** Whether somebody who wrote that counts on encryption. */
    static boolean encrypted(String written) {
        return written.strip().regionMatches(true, 0, "https://", 0, 8);
    }
}
