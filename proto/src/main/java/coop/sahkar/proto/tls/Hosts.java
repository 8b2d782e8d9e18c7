package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.security.cert.CertificateParsingException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;

/** Reads a certificate's subject alternative host names, which browsers and tools check. */
@Internal
public final class Hosts {
    private static final int DNS_NAME = 2;
    private static final int IP_ADDRESS = 7;

    private Hosts() {}

    /** Returns all DNS names and IP addresses in the certificate. */
    public static List<String> of(X509Certificate certificate) {
        try {
            Collection<List<?>> names = certificate.getSubjectAlternativeNames();
            return names == null
                    ? List.of()
                    : names.stream()
                            .filter(n -> n.get(0).equals(DNS_NAME) || n.get(0).equals(IP_ADDRESS))
                            .map(n -> String.valueOf(n.get(n.size() - 1)))
                            .toList();
        } catch (CertificateParsingException e) {
            return List.of();
        }
    }
}
