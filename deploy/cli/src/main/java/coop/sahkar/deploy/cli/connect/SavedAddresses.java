package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.io.IOException;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.TypeConversionException;

/**
 * A node's listen and advertised addresses, saved in the file {@code addresses} in its data folder
 * as defaults for later starts.
 *
 * @param listen the listen address
 * @param advertised the explicitly advertised addresses; empty if none
 * @param restored whether {@code listen} comes from an earlier start
 */
public record SavedAddresses(Endpoint listen, List<String> advertised, boolean restored) {
    private static final Logger LOG = LoggerFactory.getLogger(SavedAddresses.class);
    private static final String FILE_NAME = "addresses";
    private static final String LISTEN = "listen";
    private static final String ADVERTISE = "advertise";

    public SavedAddresses {
        advertised = advertised.stream().map(Endpoint::withoutWildcard).toList();
    }

    /**
     * Resolves a node's addresses: explicit options first, then the saved values. Saved advertised
     * addresses apply only if the listen address is unchanged.
     *
     * @param folder the node's data folder
     * @param listen null if not specified
     * @param advertised empty if not specified
     * @param defaultListen the listen address for a first start
     * @throws CommandFailure if the saved file cannot be read
     */
    public static SavedAddresses resolve(
            Path folder,
            @Nullable Endpoint listen,
            List<String> advertised,
            Endpoint defaultListen) {
        Optional<SavedAddresses> saved = read(folder);
        Endpoint previousListen = saved.map(SavedAddresses::listen).orElse(defaultListen);
        Endpoint effectiveListen = listen == null ? previousListen : listen;
        List<String> savedAdvertised =
                saved.filter(_ -> effectiveListen.equals(previousListen))
                        .map(a -> a.advertised)
                        .orElse(List.of());
        return new SavedAddresses(
                effectiveListen,
                advertised.isEmpty() ? savedAdvertised : advertised,
                listen == null && saved.isPresent());
    }

    /** Reads the addresses of the previous start; empty if there was none. */
    public static Optional<SavedAddresses> read(Path folder) {
        Path file = folder.resolve(FILE_NAME);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        Properties properties = new Properties();
        try (Reader reader = Files.newBufferedReader(file)) {
            properties.load(reader);
            Endpoint listen = Endpoint.parse(properties.getProperty(LISTEN, ""));
            List<String> savedAdvertised =
                    Arrays.stream(properties.getProperty(ADVERTISE, "").split(","))
                            .filter(address -> !address.isBlank())
                            .toList();
            return Optional.of(new SavedAddresses(listen, savedAdvertised, true));
        } catch (IOException | IllegalArgumentException | TypeConversionException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s, which holds this node's previous listen address, cannot be read (%s); delete it and specify --listen."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** Returns a copy with the port that was actually bound. */
    public SavedAddresses withPort(int port) {
        return new SavedAddresses(new Endpoint(listen.host(), port), advertised, restored);
    }

    /** Saves the addresses for the next start. A failure is only logged. */
    public void write(Path folder) {
        String text = LISTEN + "=" + listen + "\n";
        String joined = String.join(",", advertised);
        String content = advertised.isEmpty() ? text : text + ADVERTISE + "=" + joined + "\n";
        try {
            AtomicFiles.write(folder.resolve(FILE_NAME), content.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", folder.resolve(FILE_NAME), e.toString());
        }
    }
}
