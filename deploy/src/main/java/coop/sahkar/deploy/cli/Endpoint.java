package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.coordinator.raft.PortProbe;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/**
 * A place to listen at.
 *
 * @param host name or address; IPv6 without brackets
 * @param port 0 picks a free one
 */
record Endpoint(String host, int port) {
    /** What may stand in a name or an address. */
    private static final Pattern NAME = Pattern.compile("[^\\s/@\\[\\]]+");

    private static final Pattern LOOPBACK = Pattern.compile("127\\.|localhost:|\\[::1]");

    /** Whether only this machine can reach it. */
    boolean loopback() {
        try {
            return Arrays.stream(InetAddress.getAllByName(host))
                    .allMatch(InetAddress::isLoopbackAddress);
        } catch (UnknownHostException e) {
            return false;
        }
    }

    /**
     * Where others reach it: where it listens, or under this machine's name if that is on all its
     * addresses.
     */
    Endpoint advertised() {
        try {
            return InetAddress.getByName(host).isAnyLocalAddress()
                    ? new Endpoint(InetAddress.getLocalHost().getHostName(), port)
                    : this;
        } catch (UnknownHostException e) {
            return this;
        }
    }

    /** Where this machine itself reaches it. */
    Endpoint here() {
        try {
            return InetAddress.getByName(host).isAnyLocalAddress()
                    ? new Endpoint("127.0.0.1", port)
                    : this;
        } catch (UnknownHostException e) {
            return this;
        }
    }

    /** Whether an address names whichever machine reads it; asks nobody. */
    static boolean hidden(String address) {
        return LOOPBACK.matcher(address).lookingAt();
    }

    /** Under which address of this machine that one knows it; loopback where that is unknown. */
    static String facing(CoordinatorAddress other) {
        try (DatagramSocket probe = new DatagramSocket()) {
            probe.connect(new InetSocketAddress(other.host(), other.port())); // sends nothing
            return probe.getLocalAddress().getHostAddress();
        } catch (IOException | IllegalArgumentException e) {
            return "127.0.0.1";
        }
    }

    /**
     * Checks that it belongs to this machine.
     *
     * @throws CommandFailure which says what to take instead
     */
    void checkHere() {
        InetAddress address = socket().getAddress();
        if (address == null) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "No machine is called %s; listen at an address of this one, such as 127.0.0.1:%d."
                            .formatted(host, port));
        }
        try {
            PortProbe.check(new InetSocketAddress(address, 0));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s is no address of this machine (%s); listen at one that is, and if others reach it under %s, say so with --advertise."
                            .formatted(host, e.getMessage(), host),
                    e);
        }
    }

    /** Why nothing can listen there now, mostly since something does; empty if something can. */
    Optional<String> obstacle() {
        try {
            PortProbe.check(socket());
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of("%s (%s)".formatted(this, e.getMessage()));
        }
    }

    InetSocketAddress socket() {
        return new InetSocketAddress(host, port);
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }

    /** An address as people copy it out of a browser, without what stands around it there. */
    static String bare(String written) {
        return written.strip().replaceFirst("(?i)^https?://", "").replaceFirst("/+$", "");
    }

    /**
     * Reads {@code HOST:PORT}.
     *
     * @throws TypeConversionException in a sentence, if it is none
     */
    static Endpoint parse(String text) {
        return new Converter().convert(text);
    }

    /** Reads {@code HOST:PORT}, also as it is copied from a browser. */
    static final class Converter implements ITypeConverter<Endpoint> {
        @Override
        public Endpoint convert(String written) {
            String text = bare(written);
            int colon = text.lastIndexOf(':');
            if (colon > 0) {
                try {
                    int port = Integer.parseInt(text.substring(colon + 1));
                    String host = text.substring(0, colon).replaceAll("^\\[|]$", "");
                    if (port >= 0 && port <= 65_535 && NAME.matcher(host).matches()) {
                        return new Endpoint(host, port);
                    }
                } catch (NumberFormatException e) {
                    throw notOne(text, e);
                }
            }
            throw notOne(text, null);
        }

        private static TypeConversionException notOne(String text, @Nullable Exception cause) {
            TypeConversionException wrong =
                    new TypeConversionException(
                            "'" + text + "' is not HOST:PORT, for example 127.0.0.1:7311");
            if (cause != null) {
                wrong.initCause(cause);
            }
            return wrong;
        }
    }
}
