package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.List;

/**
 * A node's permanent Ed25519 identity key, which signs its certificate requests. TLS connections
 * use separate keys that change with every certificate.
 */
@Internal
public final class NodeKey {
    private static final String ALGORITHM = "Ed25519";

    private final PrivateKey privateKey;
    private final byte[] encodedPublicKey;

    private NodeKey(PrivateKey privateKey, byte[] encodedPublicKey) {
        this.privateKey = privateKey;
        this.encodedPublicKey = encodedPublicKey;
    }

    /** Reads the key from a file, generating it first if the file does not exist. */
    static NodeKey load(Path file) throws IOException, GeneralSecurityException {
        if (!Files.exists(file)) {
            KeyPair pair = KeyPairGenerator.getInstance(ALGORITHM).generateKeyPair();
            String text =
                    Pem.encode(pair.getPrivate())
                            + Base64.getEncoder().encodeToString(pair.getPublic().getEncoded())
                            + "\n";
            PrivateFiles.write(file, text.getBytes(StandardCharsets.US_ASCII));
        }
        byte[] text = PrivateFiles.read(file);
        List<String> lines = new String(text, StandardCharsets.US_ASCII).lines().toList();
        if (lines.isEmpty()) {
            throw new GeneralSecurityException("the key file is empty");
        }
        try {
            PublicKey checked = publicKey(Base64.getDecoder().decode(lines.get(lines.size() - 1)));
            return new NodeKey(Pem.key(text, ALGORITHM), checked.getEncoded());
        } catch (IllegalArgumentException e) {
            throw new GeneralSecurityException(file + " is not a key file", e);
        }
    }

    /** The public key, as DER-encoded X.509 SubjectPublicKeyInfo. */
    public byte[] open() {
        return encodedPublicKey.clone();
    }

    /** Signs bytes. */
    public byte[] sign(byte[] bytes) {
        try {
            Signature signature = Signature.getInstance(ALGORITHM);
            signature.initSign(privateKey);
            signature.update(bytes);
            return signature.sign();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("the node's key cannot sign", e);
        }
    }

    /** Verifies a signature with a DER-encoded public key. */
    public static boolean verifies(byte[] encodedPublicKey, byte[] bytes, byte[] signature) {
        try {
            Signature verifier = Signature.getInstance(ALGORITHM);
            verifier.initVerify(publicKey(encodedPublicKey));
            verifier.update(bytes);
            return verifier.verify(signature);
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    private static PublicKey publicKey(byte[] encoded) throws GeneralSecurityException {
        return KeyFactory.getInstance(ALGORITHM).generatePublic(new X509EncodedKeySpec(encoded));
    }
}
