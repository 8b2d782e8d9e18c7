package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.proto.tls.NodeTls;
import io.netty.buffer.ByteBuf;
import io.netty.handler.ssl.ApplicationProtocolNames;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * The parts of a TLS ClientHello (RFC 8446, section 4.1.2) that select a certificate.
 *
 * @param serverName the SNI name in lower case; empty if there is none
 * @param protocols the ALPN protocols
 * @param versions the entries of {@code supported_versions}; empty before TLS 1.3
 */
record ClientHello(String serverName, List<String> protocols, List<Integer> versions) {
    private static final int VERSION_AND_RANDOM_BYTES = 34;
    private static final int SERVER_NAME = 0;
    private static final int ALPN = 16;
    private static final int SUPPORTED_VERSIONS = 43;
    private static final int TLS_1_3 = 0x0304;

    /** Parses the message's body without consuming it; empty if it is malformed. */
    static Optional<ClientHello> parse(ByteBuf body) {
        String serverName = "";
        List<String> protocols = new ArrayList<>();
        List<Integer> versions = new ArrayList<>();
        try {
            ByteBuf in = body.slice().skipBytes(VERSION_AND_RANDOM_BYTES);
            in.skipBytes(in.readUnsignedByte()); // session id
            in.skipBytes(in.readUnsignedShort()); // cipher suites
            in.skipBytes(in.readUnsignedByte()); // compression methods
            ByteBuf extensions = in.isReadable() ? vector16(in) : in;
            while (extensions.isReadable()) {
                int type = extensions.readUnsignedShort();
                ByteBuf data = vector16(extensions);
                switch (type) {
                    case SERVER_NAME -> serverName = text(vector16(vector16(data).skipBytes(1)));
                    case ALPN -> {
                        for (ByteBuf list = vector16(data); list.isReadable(); ) {
                            protocols.add(text(vector8(list)));
                        }
                    }
                    case SUPPORTED_VERSIONS -> {
                        for (ByteBuf list = vector8(data); list.isReadable(); ) {
                            versions.add(list.readUnsignedShort());
                        }
                    }
                    default -> {}
                }
            }
        } catch (IndexOutOfBoundsException _) {
            return Optional.empty();
        }
        return Optional.of(
                new ClientHello(serverName.toLowerCase(Locale.ROOT), protocols, versions));
    }

    private static ByteBuf vector8(ByteBuf in) {
        return in.readSlice(in.readUnsignedByte());
    }

    private static ByteBuf vector16(ByteBuf in) {
        return in.readSlice(in.readUnsignedShort());
    }

    private static String text(ByteBuf in) {
        return in.toString(StandardCharsets.US_ASCII);
    }

    /**
     * True if the client verifies the pool's CA. Older nodes do not offer the marker, but they
     * offer only HTTP/2 and only TLS 1.3: browsers and SDKs also offer HTTP/1.1, and other gRPC
     * clients also offer TLS 1.2.
     */
    boolean isFromNode() {
        return protocols.contains(NodeTls.ALPN_PROTOCOL)
                || (protocols.equals(List.of(ApplicationProtocolNames.HTTP_2))
                        && versions.equals(List.of(TLS_1_3)));
    }

    /** True for a node's gRPC connection, which is retried soon if it is refused. */
    boolean isFromGrpcNode() {
        return isFromNode() && !offersHttp1();
    }

    /** True if the client offers HTTP/1.1, as browsers do and gRPC clients do not. */
    boolean offersHttp1() {
        return protocols.contains(ApplicationProtocolNames.HTTP_1_1);
    }

    /** True if the client has neither ALPN nor TLS 1.3, as some HTTP clients of Windows 10. */
    boolean isOldHttpClient() {
        return protocols.isEmpty() && !versions.contains(TLS_1_3);
    }
}
