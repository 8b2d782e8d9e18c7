package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.net.PublicAddress;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.TypeConversionException;

/** The value of {@code --public}, saved in a coordinator's data folder for later starts. */
public final class SavedPublicAddress {
    private static final String FILE_NAME = "public-address";

    private SavedPublicAddress() {}

    /**
     * Reads the address; empty if the coordinator has none.
     *
     * @throws CommandFailure if the file cannot be read
     */
    public static Optional<PublicAddress> read(Path folder) {
        Path file = folder.resolve(FILE_NAME);
        if (!Files.exists(file)) {
            return Optional.empty();
        }
        try {
            return Optional.of(new PublicAddressConverter().convert(Files.readString(file)));
        } catch (IOException | TypeConversionException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be read (%s); delete it and start the coordinator with --public NAME."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /**
     * Saves the address.
     *
     * @param address null to forget it
     * @throws CommandFailure if the file cannot be written
     */
    public static void write(Path folder, @Nullable PublicAddress address) {
        if (read(folder).equals(Optional.ofNullable(address))) {
            return;
        }
        Path file = folder.resolve(FILE_NAME);
        try {
            if (address == null) {
                Files.delete(file);
            } else {
                AtomicFiles.write(
                        file, (address.endpoint() + "\n").getBytes(StandardCharsets.UTF_8));
            }
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s).".formatted(file, FileErrors.reason(e)),
                    e);
        }
    }
}
