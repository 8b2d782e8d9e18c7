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
     * https://HOST:PORT/v1}. An https URL without a port means 443.
     *
     * @throws IllegalArgumentException if the input has none of these forms
     */
    public static CoordinatorAddress parse(String input) {
        String hostAndPort = Endpoint.stripUrl(input).replaceFirst("/v1$", "");
        boolean bareIpv6 = hostAndPort.matches("[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*");
        String address = bareIpv6 ? "[" + hostAndPort + "]" : hostAndPort;
        return isHttps(input)
                ? CoordinatorAddress.parseHttps("https://" + address)
                : CoordinatorAddress.parse(address);
    }

    /** True if the address starts with {@code https://}, so the user expects TLS. */
    public static boolean isHttps(String input) {
        return CoordinatorAddress.isHttps(input);
    }
}
