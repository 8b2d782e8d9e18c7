package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.net.PublicAddress;
import io.grpc.netty.shaded.io.netty.util.NetUtil;
import java.net.IDN;
import java.net.InetAddress;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * Parses {@code NAME[:PORT]} as typed or pasted from a browser, and normalizes it to the form that
 * certificates and URLs use. Does no DNS lookup.
 */
public final class PublicAddressConverter implements ITypeConverter<PublicAddress> {
    private static final Pattern HOST_AND_PORT =
            Pattern.compile("(?:\\[([^\\]]*:[^\\]]*)]|([^:]*))(?::([^:]*))?");
    private static final int MAX_NAME_CHARS = 253;
    private static final int MAX_PORT = 65_535;

    @Override
    public PublicAddress convert(String input) {
        String text = input.strip().replaceFirst("(?i)^https://", "").replaceFirst("/+$", "");
        if (text.contains("://")) {
            throw invalid(input, "a public pool is served over HTTPS only, so omit the scheme");
        }
        if (text.matches("(?s).*[/?#@].*")) {
            throw invalid(input, "a pool needs a name of its own, without a path or user name");
        }
        Matcher parts = HOST_AND_PORT.matcher(text);
        if (!parts.matches()) {
            return new PublicAddress(ipAddress(input, text), PublicAddress.HTTPS_PORT);
        }
        String host = parts.group(1) == null ? parts.group(2) : parts.group(1);
        return new PublicAddress(
                host.contains(":") || host.matches("[0-9.]+")
                        ? ipAddress(input, host)
                        : dnsName(input, host),
                parts.group(3) == null ? PublicAddress.HTTPS_PORT : port(input, parts.group(3)));
    }

    private static int port(String input, String digits) {
        int port = digits.matches("[0-9]{1,5}") ? Integer.parseInt(digits) : 0;
        if (port < 1 || port > MAX_PORT) {
            throw invalid(input, "the port must be a number from 1 to " + MAX_PORT);
        }
        return port;
    }

    private static String ipAddress(String input, String literal) {
        InetAddress address = NetUtil.createInetAddressFromIpAddressString(literal);
        if (address == null || literal.contains("%")) {
            throw invalid(input, "it is not a valid IP address");
        }
        if (address.isAnyLocalAddress() || address.isMulticastAddress()) {
            throw invalid(input, "give the address that others connect to, not a listen address");
        }
        return NetUtil.toAddressString(address);
    }

    private static String dnsName(String input, String name) {
        String ascii;
        try {
            ascii = IDN.toASCII(name.replaceFirst("\\.$", ""), IDN.USE_STD3_ASCII_RULES);
        } catch (IllegalArgumentException _) {
            ascii = "";
        }
        if (ascii.isEmpty() || ascii.length() > MAX_NAME_CHARS) {
            throw invalid(input, "a host name consists of letters, digits, dashes and dots");
        }
        // java.net.IDN implements IDNA 2003, which maps these to another name than browsers do.
        if (name.matches(".*[\\u00df\\u03c2\\u200c\\u200d].*")) {
            throw invalid(input, "write this name in its ASCII form, which starts with xn--");
        }
        return ascii.toLowerCase(Locale.ROOT);
    }

    private static TypeConversionException invalid(String input, String reason) {
        return new TypeConversionException(
                "'%s' is not a public address: %s. Examples: pool.example.org, pool.example.org:8443, 203.0.113.7"
                        .formatted(input, reason));
    }
}
