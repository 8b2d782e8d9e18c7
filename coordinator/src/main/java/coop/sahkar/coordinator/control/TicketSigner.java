package coop.sahkar.coordinator.control;

import coop.sahkar.base.datafolder.CoordinatorException;
import coop.sahkar.coordinator.routing.TicketSealer;
import coop.sahkar.coordinator.state.Encoded;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Tickets;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.interfaces.EdECPrivateKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.X509EncodedKeySpec;
import java.util.Arrays;
import java.util.HexFormat;
import org.bouncycastle.crypto.params.Ed25519PrivateKeyParameters;
import org.bouncycastle.crypto.signers.Ed25519Signer;

/**
 * This coordinator's Ed25519 key for session tickets. It is generated at the first start and never
 * leaves the data directory, where only its owner can read it. The public key goes into the
 * replicated state, so that workers accept tickets from every coordinator.
 */
public final class TicketSigner implements TicketSealer {
    private static final String ALGORITHM = "Ed25519";
    private static final int KEY_ID_BYTES = 8;
    private static final int MAX_KEY_FILE_BYTES = 1024;

    private final String keyId;

    /** Bouncy Castle signs many times as fast as the JDK, and every request needs a ticket. */
    private final Ed25519PrivateKeyParameters privateKey;

    private final byte[] publicKey;

    private TicketSigner(String keyId, PrivateKey privateKey, byte[] publicKey) {
        this.keyId = keyId;
        this.privateKey =
                new Ed25519PrivateKeyParameters(
                        ((EdECPrivateKey) privateKey).getBytes().orElseThrow());
        this.publicKey = publicKey;
    }

    /**
     * Reads the key from {@code file}, generating it if absent.
     *
     * @throws CoordinatorException if the key can be neither read nor created
     */
    public static TicketSigner open(Path file) {
        try {
            if (!Files.exists(file)) {
                create(file);
            }
            return read(file);
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new CoordinatorException(
                    ("the ticket key %s cannot be used (%s); restore a copy of it, or "
                                    + "remove it to generate a new one")
                            .formatted(file, e.getMessage()),
                    e);
        }
    }

    @Override
    public SealedTicket seal(Ticket ticket) {
        return Tickets.sealWith(ticket, keyId, this::sign);
    }

    /** Signs data; anything but a ticket must start with a domain separator. */
    byte[] sign(byte[] content) {
        Ed25519Signer signer = new Ed25519Signer();
        signer.init(true, privateKey);
        signer.update(content, 0, content.length);
        return signer.generateSignature();
    }

    String keyId() {
        return keyId;
    }

    /** Returns the public key as stored in the replicated state. */
    public TicketKeyRecord publicKey() {
        return new TicketKeyRecord(keyId, new Encoded(publicKey.clone()));
    }

    private static void create(Path file) throws IOException, GeneralSecurityException {
        KeyPair pair = KeyPairGenerator.getInstance(ALGORITHM).generateKeyPair();
        byte[] privateBytes = pair.getPrivate().getEncoded();
        byte[] publicBytes = pair.getPublic().getEncoded();
        ByteBuffer content =
                ByteBuffer.allocate(Integer.BYTES + privateBytes.length + publicBytes.length);
        content.putInt(privateBytes.length).put(privateBytes).put(publicBytes);
        PrivateFiles.write(file, content.array());
    }

    private static TicketSigner read(Path file) throws IOException, GeneralSecurityException {
        if (Files.size(file) > MAX_KEY_FILE_BYTES) {
            throw new IllegalArgumentException("it is not a key file");
        }
        ByteBuffer content = ByteBuffer.wrap(Files.readAllBytes(file));
        int length = content.remaining() < Integer.BYTES ? -1 : content.getInt();
        if (length <= 0 || length >= content.remaining()) {
            throw new IllegalArgumentException("it is not a key file");
        }
        byte[] privateBytes = new byte[length];
        content.get(privateBytes);
        byte[] publicBytes =
                Arrays.copyOfRange(content.array(), content.position(), content.limit());
        KeyFactory factory = KeyFactory.getInstance(ALGORITHM);
        factory.generatePublic(new X509EncodedKeySpec(publicBytes));
        byte[] hash = Sha256.newDigest().digest(publicBytes);
        return new TicketSigner(
                HexFormat.of().formatHex(hash, 0, KEY_ID_BYTES),
                factory.generatePrivate(new PKCS8EncodedKeySpec(privateBytes)),
                publicBytes);
    }
}
