package coop.sahkar.coordinator.gateway.tls;

import io.netty.handler.codec.http2.Http2SecurityUtil;
import io.netty.handler.ssl.ApplicationProtocolConfig;
import io.netty.handler.ssl.ApplicationProtocolNames;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.SupportedCipherSuiteFilter;
import javax.net.ssl.SSLException;

/** Builds server contexts that ask for no client certificate. */
final class ServerContexts {
    /** The TLS versions of a public certificate. */
    static final String[] PUBLIC_VERSIONS = {"TLSv1.3", "TLSv1.2"};

    private ServerContexts() {}

    /** Builds a context for HTTP/2 and HTTP/1.1. */
    static SslContext http(SslContextBuilder builder) throws SSLException {
        return build(builder, ApplicationProtocolNames.HTTP_2, ApplicationProtocolNames.HTTP_1_1);
    }

    static SslContext build(SslContextBuilder builder, String... alpnProtocols)
            throws SSLException {
        return builder.sslProvider(SslProvider.JDK)
                .ciphers(Http2SecurityUtil.CIPHERS, SupportedCipherSuiteFilter.INSTANCE)
                .applicationProtocolConfig(
                        new ApplicationProtocolConfig(
                                ApplicationProtocolConfig.Protocol.ALPN,
                                ApplicationProtocolConfig.SelectorFailureBehavior.NO_ADVERTISE,
                                ApplicationProtocolConfig.SelectedListenerFailureBehavior.ACCEPT,
                                alpnProtocols))
                .build();
    }
}
