package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The account that {@code sahkar join} saved, which other commands use by default. Its folder holds
 * {@code account.properties} and, for a pool with TLS, {@code ca.pem}.
 *
 * @param folder the folder {@link #FOLDER} in the data folder
 * @param name the account's name
 * @param key its API key
 * @param coordinators the pool's addresses, {@code host:port}
 * @param pin the pin of the pool's CA certificate; empty for a pool without TLS
 */
public record SavedAccount(
        Path folder, String name, String key, List<String> coordinators, String pin) {
    public static final String FOLDER = "account";

    private static final Logger LOG = LoggerFactory.getLogger(SavedAccount.class);
    private static final int MAX_COORDINATORS = 16;
    private static final String FILE = "account.properties";
    private static final String CA_FILE = "ca.pem";

    /** More than the size of the properties file. */
    private static final int REQUIRED_SPACE_BYTES = 16 * 1024;

    /**
     * Loads the account; empty if none was saved.
     *
     * @throws CommandFailure if it exists but cannot be read
     */
    public static Optional<SavedAccount> load(Path folder) {
        Path file = folder.resolve(FILE);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            Properties saved = new Properties();
            saved.load(
                    new StringReader(new String(PrivateFiles.read(file), StandardCharsets.UTF_8)));
            if (!saved.stringPropertyNames().containsAll(List.of("name", "key", "coordinators"))) {
                throw new IOException("it is incomplete");
            }
            return Optional.of(
                    new SavedAccount(
                            folder,
                            saved.getProperty("name", ""),
                            saved.getProperty("key", ""),
                            List.of(saved.getProperty("coordinators", "").split(",", -1)),
                            saved.getProperty("pin", "")));
        } catch (IOException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The saved account %s cannot be read (%s); fix or delete it."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /**
     * Saves the CA certificate, and checks that the rest can be saved: signing up uses up the link.
     *
     * @param caPem empty for a pool without TLS
     */
    public static void prepare(Path folder, String caPem) throws IOException {
        PrivateFiles.folder(folder);
        Path probe = folder.resolve("probe");
        PrivateFiles.write(probe, new byte[REQUIRED_SPACE_BYTES]);
        Files.delete(probe);
        if (!caPem.isEmpty()) {
            PrivateFiles.write(folder.resolve(CA_FILE), caPem.getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Saves the account atomically, after {@link #prepare}. */
    public void save() throws IOException {
        Properties saved = new Properties();
        saved.setProperty("name", name);
        saved.setProperty("key", key);
        saved.setProperty("coordinators", String.join(",", coordinators));
        saved.setProperty("pin", pin);
        StringWriter text = new StringWriter();
        saved.store(text, "Written by 'sahkar join'. Delete this folder to sign out.");
        PrivateFiles.write(folder.resolve(FILE), text.toString().getBytes(StandardCharsets.UTF_8));
    }

    /** Signs this machine out. */
    public void delete() throws IOException {
        Files.deleteIfExists(folder.resolve(FILE));
        Files.deleteIfExists(folder.resolve(CA_FILE));
    }

    /** Saves any new addresses, so that commands outlast the coordinators known at sign-up. */
    void addCoordinators(List<String> current) {
        if (coordinators.containsAll(current)) {
            return;
        }
        List<String> all =
                Stream.concat(current.stream(), coordinators.stream())
                        .distinct()
                        .limit(MAX_COORDINATORS)
                        .toList();
        try {
            new SavedAccount(folder, name, key, all, pin).save();
        } catch (IOException e) {
            LOG.debug("the new coordinators' addresses were not saved", e);
        }
    }

    /** The pool's CA certificate; empty for a pool without TLS. */
    public Optional<Path> caFile() {
        return pin.isEmpty() ? Optional.empty() : Optional.of(folder.resolve(CA_FILE));
    }

    /** A client for the pool's HTTP API, signed in to this account. */
    public PoolHttp http() {
        return PoolHttp.pinned(pin, coordinators, _ -> key);
    }

    /** Omits the key, so it is safe to log. */
    @Override
    public String toString() {
        return "the account " + name;
    }
}
