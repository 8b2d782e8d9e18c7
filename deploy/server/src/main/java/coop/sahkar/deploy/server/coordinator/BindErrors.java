package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;

/** Explains why the port of a public pool cannot be bound, with the fixes. */
final class BindErrors {
    private static final int FIRST_UNPRIVILEGED_PORT = 1024;
    private static final int ALTERNATIVE_PORT = 8443;

    private BindErrors() {}

    /**
     * Returns the message.
     *
     * @param error the address and the operating system's reason
     */
    static String explain(PublicAddress address, Endpoint listen, String error) {
        int port = listen.port();
        int other = port == ALTERNATIVE_PORT ? ALTERNATIVE_PORT + 1 : ALTERNATIVE_PORT;
        String otherAddress = new PublicAddress(address.host(), other).endpoint();
        // The reason is in the system's language, so an unknown one gets the fixes for both causes.
        boolean denied = error.contains("Permission denied");
        boolean mayBeDenied = port < FIRST_UNPRIVILEGED_PORT && !error.contains("in use");
        StringBuilder text =
                new StringBuilder(
                        "The coordinator cannot listen at %s. Nothing was changed. Do one of these, then repeat the command:"
                                .formatted(error));
        if (mayBeDenied) {
            text.append(
                    "\n  - Allow users to bind the port (Linux): sudo sysctl net.ipv4.ip_unprivileged_port_start=%d"
                            .formatted(port));
            text.append("\n    Put that setting in /etc/sysctl.d/ to keep it after a reboot.");
        }
        if (!denied) {
            text.append(
                    "\n  - Stop the program that uses the port; on Linux, this shows it: sudo ss -ltnp 'sport = :%d'"
                            .formatted(port));
        }
        return text.append("\n  - Use another port: --public ")
                .append(otherAddress)
                .append(
                        address.port() == PublicAddress.HTTPS_PORT
                                ? "\n    The pool then gets no public certificate, because CAs validate only on port 443."
                                : "")
                .append(
                        "\n  - Forward port %d to port %d in your router or proxy, and add: --listen 0.0.0.0:%d"
                                .formatted(address.port(), other, other))
                .toString();
    }
}
