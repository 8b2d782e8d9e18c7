package coop.sahkar.base.datafolder;

import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.util.List;

/**
 * Creates a co-operative's certificate authority (CA) and the certificate of its first coordinator.
 */
public final class CaBootstrap {
    /** The name in the certificates of a co-operative whose founder chose none. */
    public static final String DEFAULT_NAME = "pool";

    private CaBootstrap() {}

    /**
     * Creates both in the coordinator's data directory. Anyone with access to that directory can
     * issue certificates.
     *
     * @param coop the co-operative's name
     * @param id the coordinator's id
     * @param hosts the host names and addresses at which users reach the coordinator
     * @return the folder that holds them
     * @throws IdentityException if the folder already holds a certificate
     */
    public static NodeFolder create(
            Path dataDir, String coop, String id, List<String> hosts, long nowMillis)
            throws IdentityException {
        SecureRandom random = new SecureRandom();
        NodeFolder folder = NodeFolder.in(dataDir);
        if (folder.credentials().isPresent()) {
            throw new IdentityException(
                    "%s already holds a certificate, which the coordinator uses; remove that folder only if you no longer need it to admit nodes"
                            .formatted(folder.path()));
        }
        try {
            NodeName name = NodeName.of(coop, Role.COORDINATOR, id, folder.key().open());
            // An interrupted attempt may have saved the CA already.
            CertificateAuthority authority =
                    folder.authority(random)
                            .filter(saved -> saved.coop().equals(coop))
                            .orElse(null);
            if (authority == null) {
                authority = CertificateAuthority.create(coop, nowMillis, random);
                folder.keep(authority);
            }
            folder.shareAuthority();
            folder.keep(issue(authority, name, hosts, nowMillis), List.of());
            return folder;
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new IdentityException(String.valueOf(e.getMessage()), e);
        }
    }

    /** Issues a certificate for a new key pair. */
    public static Credentials issue(
            CertificateAuthority authority, NodeName name, List<String> hosts, long nowMillis)
            throws GeneralSecurityException {
        KeyPair pair = Credentials.newKey();
        return Credentials.of(
                pair.getPrivate(),
                authority.issue(
                        name,
                        pair.getPublic(),
                        hosts,
                        nowMillis,
                        CertificateAuthority.USUAL_LIFETIME_MILLIS),
                authority.certificate());
    }
}
