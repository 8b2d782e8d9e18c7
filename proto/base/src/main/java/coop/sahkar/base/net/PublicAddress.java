package coop.sahkar.base.net;

/**
 * The name under which people and machines reach a pool from outside.
 *
 * @param host a DNS name or an IP address, without brackets
 * @param port the TCP port
 */
public record PublicAddress(String host, int port) {
    /** The port that a URL need not name. */
    public static final int HTTPS_PORT = 443;

    /** Returns {@code host:port}. */
    public String endpoint() {
        return bracketedHost() + ":" + port;
    }

    /** Returns the HTTPS URL, without a trailing slash. */
    public String url() {
        return "https://" + (port == HTTPS_PORT ? bracketedHost() : endpoint());
    }

    private String bracketedHost() {
        return host.contains(":") ? "[" + host + "]" : host;
    }
}
