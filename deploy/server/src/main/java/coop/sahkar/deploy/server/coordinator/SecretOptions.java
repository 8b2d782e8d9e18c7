package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.deploy.cli.connect.NodeMembership;
import coop.sahkar.deploy.cli.support.OptionsFile;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Encrypts the options that may hold credentials, for backups. Other coordinators and anyone with a
 * backup can then neither read them nor plant a backup command. The key is in the {@code tls}
 * folder, which a move copies anyway, or in the data folder of a pool without TLS.
 */
final class SecretOptions {
    /** Written by a restore, and merged into the remembered options at the next start. */
    static final String FILE_NAME = "encrypted-options";

    private static final String KEY_FILE = "options.key";
    private static final int KEY_BYTES = 32;
    private static final int NONCE_BYTES = 12;
    private static final int TAG_BITS = 128;
    private static final SecureRandom RANDOM = new SecureRandom();

    private SecretOptions() {}

    /** Returns the text of an options file with encrypted values; creates the key if necessary. */
    static String encrypt(Path folder, Map<String, String> options) throws IOException {
        Path keyFile =
                NodeMembership.load(folder).hasCertificate()
                        ? folder.resolve("tls").resolve(KEY_FILE)
                        : folder.resolve(KEY_FILE);
        if (!Files.exists(keyFile) || Files.size(keyFile) != KEY_BYTES) {
            PrivateFiles.write(keyFile, randomBytes(KEY_BYTES));
        }
        Base64.Encoder base64 = Base64.getUrlEncoder().withoutPadding();
        Map<String, String> encrypted = new TreeMap<>();
        try {
            for (Map.Entry<String, String> option : options.entrySet()) {
                byte[] nonce = randomBytes(NONCE_BYTES);
                byte[] value =
                        cipher(Cipher.ENCRYPT_MODE, keyFile, nonce, option.getKey())
                                .doFinal(option.getValue().getBytes(StandardCharsets.UTF_8));
                encrypted.put(
                        option.getKey(),
                        base64.encodeToString(nonce) + "." + base64.encodeToString(value));
            }
        } catch (GeneralSecurityException e) {
            throw new IOException(e.getMessage(), e);
        }
        return OptionsFile.format(encrypted);
    }

    /** Returns the names of a restored folder's encrypted options; empty if it has none. */
    static Optional<String> names(Path folder) throws IOException {
        return Optional.of(read(folder).keySet())
                .filter(names -> !names.isEmpty())
                .map(names -> names.stream().collect(Collectors.joining(" and --", "--", "")));
    }

    /** Adds a restored folder's encrypted options to the remembered ones, or reports why not. */
    static void decrypt(Path folder, Consumer<String> note) throws IOException {
        SortedMap<String, String> encrypted = read(folder);
        if (encrypted.isEmpty()) {
            return;
        }
        Path keyFile =
                Stream.of(folder.resolve("tls").resolve(KEY_FILE), folder.resolve(KEY_FILE))
                        .filter(Files::exists)
                        .findFirst()
                        .orElse(folder.resolve(KEY_FILE));
        SortedMap<String, String> options = OptionsFile.read(folder);
        try {
            for (Map.Entry<String, String> option : encrypted.entrySet()) {
                List<byte[]> parts =
                        Stream.of(option.getValue().split("\\.", 2))
                                .map(Base64.getUrlDecoder()::decode)
                                .toList();
                byte[] value =
                        cipher(Cipher.DECRYPT_MODE, keyFile, parts.getFirst(), option.getKey())
                                .doFinal(parts.getLast());
                options.putIfAbsent(option.getKey(), new String(value, StandardCharsets.UTF_8));
            }
        } catch (IOException | GeneralSecurityException | IllegalArgumentException _) {
            note.accept(
                    "The backup's %s cannot be decrypted without the old coordinator's %s. Copy that file here and restart, or give the values again and delete %s."
                            .formatted(
                                    names(folder).orElse(""), KEY_FILE, folder.resolve(FILE_NAME)));
            return;
        }
        OptionsFile.write(folder, options);
        Files.delete(folder.resolve(FILE_NAME));
    }

    private static SortedMap<String, String> read(Path folder) throws IOException {
        Path file = folder.resolve(FILE_NAME);
        return OptionsFile.parse(Files.exists(file) ? Files.readString(file) : "");
    }

    private static Cipher cipher(int mode, Path keyFile, byte[] nonce, String name)
            throws IOException, GeneralSecurityException {
        Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
        cipher.init(
                mode,
                new SecretKeySpec(PrivateFiles.read(keyFile), "AES"),
                new GCMParameterSpec(TAG_BITS, nonce));
        cipher.updateAAD(name.getBytes(StandardCharsets.UTF_8));
        return cipher;
    }

    private static byte[] randomBytes(int count) {
        byte[] bytes = new byte[count];
        RANDOM.nextBytes(bytes);
        return bytes;
    }
}
