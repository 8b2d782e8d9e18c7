package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Transport;
import java.nio.file.Path;
import java.time.ZoneId;
import java.util.List;
import java.util.Optional;

/**
 * The certificate in a node's data folder, if any, with errors converted to {@link CommandFailure}.
 */
public record NodeMembership(NodeFolder folder, Optional<Credentials> credentials) {
    /**
     * Loads the certificate.
     *
     * @throws CommandFailure if it exists but cannot be read
     */
    public static NodeMembership load(Path data) {
        NodeFolder folder = NodeFolder.in(data);
        try {
            return new NodeMembership(folder, folder.credentials());
        } catch (IdentityException e) {
            throw toCommandFailure(e);
        }
    }

    /** Whether the node has joined a co-operative. */
    public boolean hasCertificate() {
        return credentials.isPresent();
    }

    /** The coordinator addresses saved when the node joined. */
    public List<String> coordinators() {
        try {
            return folder.coordinators();
        } catch (IdentityException e) {
            throw toCommandFailure(e);
        }
    }

    /** The path of the co-operative's public CA certificate. */
    Path caCertificate() {
        return folder.publicCertificate();
    }

    /** TLS with the node's certificate, or plaintext if it has none. */
    public Transport transport() {
        return credentials
                .map(node -> Transport.of(new NodeTls(node, System::currentTimeMillis)))
                .orElse(Transport.OPEN);
    }

    /** A one-line description of the node's encryption. */
    public String describe() {
        return credentials
                .map(node ->
                        "TLS, as %s of %s; certificate valid until %s, renewed automatically"
                                .formatted(
                                        node.name(),
                                        node.name().coop(),
                                        node.certificate()
                                                .getNotAfter()
                                                .toInstant()
                                                .atZone(ZoneId.systemDefault())
                                                .toLocalDate()))
                .orElse("none");
    }

    public static CommandFailure toCommandFailure(IdentityException e) {
        String message = String.valueOf(e.getMessage());
        return new CommandFailure(
                ExitCode.FAILED,
                Character.toUpperCase(message.charAt(0)) + message.substring(1) + ".",
                e);
    }
}
