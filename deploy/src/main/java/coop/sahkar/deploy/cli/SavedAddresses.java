package coop.sahkar.deploy.cli;

import coop.sahkar.coordinator.AtomicFiles;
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
 * Where a node listens, and where others are told that they reach it. Kept in its data folder, in
 * the file {@code addresses}, for starts at which nobody says so. Nothing else is kept: neither
 * secrets, nor the leave to listen unencrypted.
 *
 * @param listen where it listens
 * @param advertised where others reach it, if that was said; else empty
 * @param recalled whether {@code listen} is from an earlier start
 */
record SavedAddresses(Endpoint listen, List<String> advertised, boolean recalled) {
    private static final Logger LOG = LoggerFactory.getLogger(SavedAddresses.class);
    private static final String NAME = "addresses";
    private static final String LISTEN = "listen";
    private static final String ADVERTISE = "advertise";

    SavedAddresses {
        advertised = List.copyOf(advertised);
    }

    /**
     * The addresses of a node: what was said now, else what was at the last start. What others were
     * told of one place to listen at says nothing of another.
     *
     * @param folder of the node's data
     * @param listen null where nobody says
     * @param advertised empty where nobody says
     * @param usual where a node listens that never listened before
     * @throws CommandFailure in a sentence, if what was kept cannot be read
     */
    static SavedAddresses of(
            Path folder, @Nullable Endpoint listen, List<String> advertised, Endpoint usual) {
        Optional<SavedAddresses> before = read(folder);
        Endpoint last = before.map(SavedAddresses::listen).orElse(usual);
        Endpoint at = listen == null ? last : listen;
        List<String> told =
                before.filter(_ -> at.equals(last)).map(a -> a.advertised).orElse(List.of());
        return new SavedAddresses(
                at, advertised.isEmpty() ? told : advertised, listen == null && before.isPresent());
    }

    /** Those of the last start; empty where there was none. */
    static Optional<SavedAddresses> read(Path folder) {
        Path file = folder.resolve(NAME);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        Properties lines = new Properties();
        try (Reader reader = Files.newBufferedReader(file)) {
            lines.load(reader);
            Endpoint listen = Endpoint.parse(lines.getProperty(LISTEN, ""));
            List<String> told =
                    Arrays.stream(lines.getProperty(ADVERTISE, "").split(","))
                            .filter(one -> !one.isBlank())
                            .toList();
            return Optional.of(new SavedAddresses(listen, told, true));
        } catch (IOException | IllegalArgumentException | TypeConversionException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s should say where this node listened last, and cannot be read (%s); delete it and say --listen."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** The same with the port that was picked. */
    SavedAddresses at(int port) {
        return new SavedAddresses(new Endpoint(listen.host(), port), advertised, recalled);
    }

    /** Keeps them for the next start; a node that cannot runs all the same. */
    void write(Path folder) {
        String text = LISTEN + "=" + listen + "\n";
        String told = String.join(",", advertised);
        String all = advertised.isEmpty() ? text : text + ADVERTISE + "=" + told + "\n";
        try {
            AtomicFiles.write(folder.resolve(NAME), all.getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", folder.resolve(NAME), e.toString());
        }
    }
}
