package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Endpoint;

/**
 * Parses coordinator addresses leniently, as copied from a browser, a client's settings or a list.
 */
public final class CoordinatorAddressParser {
    private CoordinatorAddressParser() {}

    /**
     * Parses {@code HOST:PORT}, {@code HOST}, or a URL that a coordinator prints, such as {@code
     * https://HOST:PORT/v1}. Certificates, not the scheme, decide whether TLS is used.
     *
     * @throws IllegalArgumentException if the input has none of these forms
     */
    public static CoordinatorAddress parse(String input) {
        String hostAndPort = Endpoint.stripUrl(input).replaceFirst("/v1$", "");
        boolean bareIpv6 = hostAndPort.matches("[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*");
        return CoordinatorAddress.parse(bareIpv6 ? "[" + hostAndPort + "]" : hostAndPort);
    }

    /** True if the address starts with {@code https://}, so the user expects TLS. */
    public static boolean isHttps(String input) {
        return input.strip().regionMatches(true, 0, "https://", 0, 8);
    }
}
