package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.TypeConversionException;

/**
 * The address at which a public pool listened before its port changed. It stays open for a while,
 * because workers learn the new address only by connecting to the one they know.
 *
 * @param listen the previous listen address
 * @param until the last day on which a start opens it
 */
record PreviousListenAddress(Endpoint listen, LocalDate until) {
    private static final Logger LOG = LoggerFactory.getLogger(PreviousListenAddress.class);
    private static final String FILE_NAME = "previous-listen";
    private static final int GRACE_DAYS = 30;

    /** Returns the addresses that the gateway binds in addition to its own, and reports them. */
    static List<InetSocketAddress> keepOpen(
            Path folder, GatewayEndpoints endpoints, Consumer<String> note) {
        Optional<PreviousListenAddress> previous =
                update(folder, endpoints, LocalDate.now(ZoneId.systemDefault()))
                        .filter(address -> address.listen.bindError().isEmpty());
        previous.ifPresent(address ->
                note.accept(
                        "Also listening at %s until %s, so that workers learn the new address. To close it earlier, delete %s and restart."
                                .formatted(
                                        address.listen, address.until, folder.resolve(FILE_NAME))));
        return previous.stream().map(address -> address.listen.socketAddress()).toList();
    }

    /** Returns the address to keep open in this start, and saves it if the port changes now. */
    static Optional<PreviousListenAddress> update(
            Path folder, GatewayEndpoints endpoints, LocalDate today) {
        if (endpoints.publicAddress() == null) {
            return Optional.empty();
        }
        int port = endpoints.listen().port();
        Optional<PreviousListenAddress> changed =
                SavedAddresses.read(folder)
                        .map(SavedAddresses::listen)
                        .filter(old -> old.port() != port)
                        .map(old -> new PreviousListenAddress(old, today.plusDays(GRACE_DAYS)));
        Path file = folder.resolve(FILE_NAME);
        changed.ifPresent(previous -> previous.write(file));
        return changed.or(() -> read(file))
                .filter(previous ->
                        previous.listen.port() != port && !today.isAfter(previous.until));
    }

    private void write(Path file) {
        try {
            AtomicFiles.write(file, (listen + " " + until + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", file, e.toString());
        }
    }

    private static Optional<PreviousListenAddress> read(Path file) {
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            String text = Files.readString(file).strip();
            int space = text.indexOf(' ');
            LocalDate until = LocalDate.parse(text.substring(space + 1));
            Endpoint listen = Endpoint.parse(text.substring(0, Math.max(0, space)));
            return Optional.of(new PreviousListenAddress(listen, until));
        } catch (IOException | DateTimeParseException | TypeConversionException e) {
            LOG.warn("{} is ignored: {}", file, e.toString());
            return Optional.empty();
        }
    }
}
