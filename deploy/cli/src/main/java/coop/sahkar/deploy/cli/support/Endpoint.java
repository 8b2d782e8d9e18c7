package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.net.PortProbe;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.CoordinatorAddress;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * A listen address.
 *
 * @param host a host name or IP address; IPv6 without brackets
 * @param port 0 picks a free port
 */
public record Endpoint(String host, int port) {
    private static final Pattern HOST_PATTERN = Pattern.compile("[^\\s/@\\[\\]]+");

    private static final Pattern LOOPBACK = Pattern.compile("127\\.|localhost:|\\[::1]");

    private static final Pattern WILDCARD =
            Pattern.compile("(?:0\\.0\\.0\\.0|\\[::]|::)((?::\\d+)?)");

    /** True if only this machine can reach the address. */
    public boolean isLoopback() {
        try {
            return Arrays.stream(InetAddress.getAllByName(host))
                    .allMatch(InetAddress::isLoopbackAddress);
        } catch (UnknownHostException e) {
            return false;
        }
    }

    /** The address for other machines: a wildcard host is replaced by this machine's host name. */
    public Endpoint advertised() {
        try {
            return InetAddress.getByName(host).isAnyLocalAddress()
                    ? new Endpoint(InetAddress.getLocalHost().getHostName(), port)
                    : this;
        } catch (UnknownHostException e) {
            return this;
        }
    }

    /** Replaces a wildcard host in {@code HOST} or {@code HOST:PORT}, which no peer could dial. */
    public static String withoutWildcard(String address) {
        Matcher wildcard = WILDCARD.matcher(address);
        return wildcard.matches()
                ? new Endpoint("0.0.0.0", 0).advertised().host() + wildcard.group(1)
                : address;
    }

    /** The address for clients on this machine: a wildcard host is replaced by loopback. */
    public Endpoint forLocalClient() {
        try {
            return InetAddress.getByName(host).isAnyLocalAddress()
                    ? new Endpoint("127.0.0.1", port)
                    : this;
        } catch (UnknownHostException e) {
            return this;
        }
    }

    /** True if the text is a loopback address; does no DNS lookup. */
    public static boolean isLoopbackLiteral(String address) {
        return LOOPBACK.matcher(address).lookingAt();
    }

    /** The local IP address that routes to the coordinator; loopback if it cannot be determined. */
    public static String localAddressFacing(CoordinatorAddress coordinator) {
        try (DatagramSocket probe = new DatagramSocket()) {
            probe.connect(
                    new InetSocketAddress(
                            coordinator.host(),
                            coordinator.port())); // Connecting a UDP socket sends no packet.
            return probe.getLocalAddress().getHostAddress();
        } catch (IOException | IllegalArgumentException e) {
            return "127.0.0.1";
        }
    }

    /**
     * Checks that the host is an address of this machine.
     *
     * @throws CommandFailure if it is not
     */
    public void requireLocal() {
        InetAddress address = socketAddress().getAddress();
        if (address == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Unknown host %s; listen on an address of this machine, such as 127.0.0.1:%d."
                            .formatted(host, port));
        }
        try {
            PortProbe.check(new InetSocketAddress(address, 0));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s is not an address of this machine (%s); listen on a local address, and add --advertise if others reach this machine as %s."
                            .formatted(host, e.getMessage(), host),
                    e);
        }
    }

    /** False if the host is not, or no longer, an address of this machine. */
    public boolean isLocal() {
        return isLoopbackLiteral(toString()) || new Endpoint(host, 0).bindError().isEmpty();
    }

    /**
     * The reason why the address cannot be bound, usually that it is in use; empty if it can be.
     */
    public Optional<String> bindError() {
        try {
            PortProbe.check(socketAddress());
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of("%s (%s)".formatted(this, e.getMessage()));
        }
    }

    public InetSocketAddress socketAddress() {
        return new InetSocketAddress(host, port);
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }

    /**
     * Strips whitespace, the HTTP(S) scheme and trailing slashes from an address copied from a
     * browser.
     */
    public static String stripUrl(String input) {
        return input.strip().replaceFirst("(?i)^https?://", "").replaceFirst("/+$", "");
    }

    /**
     * Parses {@code HOST:PORT}.
     *
     * @throws TypeConversionException if the text has another form
     */
    public static Endpoint parse(String text) {
        return new Converter().convert(text);
    }

    /** Converts {@code HOST:PORT}, or a URL copied from a browser. */
    public static final class Converter implements ITypeConverter<Endpoint> {
        @Override
        public Endpoint convert(String input) {
            String text = stripUrl(input);
            int colon = text.lastIndexOf(':');
            if (colon > 0) {
                try {
                    int port = Integer.parseInt(text.substring(colon + 1));
                    String host = text.substring(0, colon).replaceAll("^\\[|]$", "");
                    if (port >= 0 && port <= 65_535 && HOST_PATTERN.matcher(host).matches()) {
                        return new Endpoint(host, port);
                    }
                } catch (NumberFormatException e) {
                    throw invalid(text, e);
                }
            }
            throw invalid(text, null);
        }

        private static TypeConversionException invalid(String text, @Nullable Exception cause) {
            TypeConversionException failure =
                    new TypeConversionException(
                            "'" + text + "' is not HOST:PORT, for example 127.0.0.1:7311");
            if (cause != null) {
                failure.initCause(cause);
            }
            return failure;
        }
    }
}
