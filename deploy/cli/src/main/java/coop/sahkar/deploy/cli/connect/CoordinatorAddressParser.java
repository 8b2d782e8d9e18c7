package coop.sahkar.deploy.cli.connect;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.util.function.Function;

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

    /**
     * Like {@link #parse}, but an https URL without a port means 7311 if only that port has a
     * coordinator, as for a pool without a public name. Probes the host in that case.
     */
    public static CoordinatorAddress resolve(String input) {
        return resolve(input, AddressProbe::probe);
    }

    static CoordinatorAddress resolve(
            String input, Function<CoordinatorAddress, AddressProbe> probe) {
        CoordinatorAddress standard = parse(input);
        CoordinatorAddress own = parse(Endpoint.stripUrl(input));
        return !standard.equals(own)
                        && probe.apply(standard) != AddressProbe.TLS
                        && probe.apply(own) == AddressProbe.TLS
                ? own
                : standard;
    }

    /** True if the address starts with {@code https://}, so the user expects TLS. */
    public static boolean isHttps(String input) {
        return CoordinatorAddress.isHttps(input);
    }
}
