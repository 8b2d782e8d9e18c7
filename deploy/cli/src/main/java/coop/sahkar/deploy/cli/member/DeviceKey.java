package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.reply.MemberReplies.Standing;
import coop.sahkar.governance.vote.DeviceLabels.Kind;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.files.DurableFiles;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * This machine's signing key. Its file has two lines of base64url: the public key, and the private
 * key as PKCS #8.
 */
public final class DeviceKey {
    /** In the data folder, and outside the saved account, so that signing out keeps it. */
    public static final String FILE = "signing.key";

    private final SigningKey publicKey;
    private final PrivateKey privateKey;

    DeviceKey(SigningKey publicKey, PrivateKey privateKey) {
        this.publicKey = publicKey;
        this.privateKey = privateKey;
    }

    /** Loads the key; empty if this machine has none. */
    static Optional<DeviceKey> load(Path file) {
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            String[] lines =
                    new String(PrivateFiles.read(file), StandardCharsets.UTF_8)
                            .replace("\uFEFF", "")
                            .strip()
                            .split("\\s+", -1);
            if (lines.length != 2) {
                throw new IOException("it is incomplete");
            }
            return Optional.of(
                    new DeviceKey(
                            new SigningKey(lines[0]),
                            KeyFactory.getInstance("EC")
                                    .generatePrivate(
                                            new PKCS8EncodedKeySpec(
                                                    Base64.getUrlDecoder().decode(lines[1])))));
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The signing key %s cannot be read (%s). Restore it, or delete it and run 'sahkar member register'."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** Loads the key, or creates and saves one. */
    public static DeviceKey loadOrCreate(Path file) {
        return load(file).orElseGet(() -> create(file));
    }

    private static DeviceKey create(Path file) {
        try {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
            generator.initialize(new ECGenParameterSpec("secp256r1"));
            KeyPair pair = generator.generateKeyPair();
            SigningKey key = SigningKey.of(pair.getPublic());
            DurableFiles.createDirectories(file.toAbsolutePath().resolveSibling(""));
            PrivateFiles.write(
                    file,
                    (key.encoded()
                                    + "\n"
                                    + SigningKey.encode(pair.getPrivate().getEncoded())
                                    + "\n")
                            .getBytes(StandardCharsets.UTF_8));
            return new DeviceKey(key, pair.getPrivate());
        } catch (IOException | GeneralSecurityException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "No signing key can be saved in %s (%s); free some space, or choose another folder with --data."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    public SigningKey publicKey() {
        return publicKey;
    }

    /** Whether this is one of a member's devices. */
    boolean signsFor(Standing standing) {
        return standing.member().devices().contains(publicKey.id());
    }

    /** Signs a statement and sends it. The signature is its only credential. */
    void submit(PoolHttp pool, Statement statement) {
        submit(pool, statement, Kind.DEVICE);
    }

    /** Sends an {@code add-device} statement for a key of the given kind. */
    void submit(PoolHttp pool, Statement statement, Kind kind) {
        // Parsing keeps a coordinator's values from changing what the line means.
        if (!Statement.parse(statement.text()).equals(statement)) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The coordinator sent malformed values, so nothing was signed; try another with --coordinator.");
        }
        pool.withKey("")
                .post(
                        "/v1/statements",
                        Map.of(
                                "statement",
                                statement.text(),
                                "signature",
                                sign(statement.text()),
                                "kind",
                                kind.label()));
    }

    /** Asks the pool for which accounts this key signs. */
    List<Standing> lookUp(PoolHttp pool) {
        return pool.withKey("")
                .list(
                        "/v1/signing-keys/lookup",
                        Map.of(
                                "public_key",
                                publicKey.encoded(),
                                "signature",
                                sign(publicKey.possessionText())),
                        Standing.class);
    }

    String sign(String text) {
        try {
            Signature signature = Signature.getInstance(SigningKey.ALGORITHM);
            signature.initSign(privateKey);
            signature.update(text.getBytes(StandardCharsets.UTF_8));
            return SigningKey.encode(signature.sign());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("ECDSA is unavailable in this JVM", e);
        }
    }
}
