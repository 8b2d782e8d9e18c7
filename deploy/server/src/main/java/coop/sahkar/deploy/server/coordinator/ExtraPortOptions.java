package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/** The loopback ports that an encrypted pool may have beside its own. */
final class ExtraPortOptions {
    private static final String LOOPBACK = "127.0.0.1";

    @Option(
            names = "--local-port",
            paramLabel = "PORT",
            description =
                    "Also serve browsers and API clients on this machine at this port, without TLS and so without a certificate warning. They get no other rights.")
    private int localPort;

    @Option(
            names = "--tunnel",
            paramLabel = "MODE",
            description =
                    "Accept a TCP tunnel's connections on loopback, at the port after that of --listen: proxy if it sends the PROXY protocol, plain if not. Default: off.")
    private TunnelMode tunnel = TunnelMode.OFF;

    /** Returns the addresses to bind, after checking that the pool can have them. */
    List<Endpoint> endpoints(Endpoint listen, boolean encrypted) {
        List<Endpoint> endpoints = new ArrayList<>();
        if (localPort != 0) {
            endpoints.add(new Endpoint(LOOPBACK, localPort));
        }
        if (tunnel != TunnelMode.OFF) {
            endpoints.add(tunnelEndpoint(listen));
        }
        if (!endpoints.isEmpty() && (!encrypted || listen.port() == 0)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "--local-port and --tunnel need a pool with certificates and a fixed port; 'sahkar home' sets one up.");
        }
        if (endpoints.stream()
                        .anyMatch(extra ->
                                extra.port() < 1
                                        || extra.port() > 65_535
                                        || extra.port() == listen.port())
                || endpoints.stream().distinct().count() < endpoints.size()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The pool's port, --local-port and the tunnel's port must be different TCP ports.");
        }
        return endpoints;
    }

    private static Endpoint tunnelEndpoint(Endpoint listen) {
        return new Endpoint(LOOPBACK, listen.port() + 1);
    }

    GatewayOptions applyTo(GatewayOptions options, Endpoint listen) {
        return options.withLocalAddress(
                        localPort == 0
                                ? null
                                : new InetSocketAddress(InetAddress.ofLiteral(LOOPBACK), localPort))
                .withTunnel(
                        tunnel == TunnelMode.OFF
                                ? null
                                : new GatewayOptions.Tunnel(
                                        tunnelEndpoint(listen).socketAddress(),
                                        tunnel == TunnelMode.PROXY));
    }
}
