package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.deploy.cli.connect.HomeFolder;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.deploy.cli.support.OptionsFile;
import coop.sahkar.deploy.cli.support.SavedOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A coordinator's addresses and options, which it announces so that backups carry them. */
final class SavedSettings {
    private static final Logger LOG = LoggerFactory.getLogger(SavedSettings.class);

    /** The files that a backup carries as they are. */
    private static final List<String> STATE_FILES =
            List.of("addresses", "public-address", HomeFolder.FILE);

    private static final List<String> OPTION_FILES =
            List.of(OptionsFile.NAME, SecretOptions.FILE_NAME, OptionsFile.OLD_CERTIFICATE_FILE);

    private static final int MAX_FILE_BYTES = 8 * 1024;

    private SavedSettings() {}

    /**
     * Returns the files that a restore writes, by name. They include the settings file's options.
     */
    static SortedMap<String, String> collect(Path folder, SavedOptions options) {
        SortedMap<String, String> settings = new TreeMap<>();
        try {
            if (!options.inForce(false).isEmpty()) {
                settings.put(OptionsFile.NAME, OptionsFile.format(options.inForce(false)));
            }
            if (!options.inForce(true).isEmpty()) {
                settings.put(
                        SecretOptions.FILE_NAME,
                        SecretOptions.encrypt(folder, options.inForce(true)));
            }
        } catch (IOException e) {
            LOG.warn("backups will lack some options: {}", e.toString());
        }
        return withFiles(settings, folder);
    }

    /** Returns a copy with the current content of the folder's state files. */
    static SortedMap<String, String> withFiles(SortedMap<String, String> collected, Path folder) {
        SortedMap<String, String> settings = new TreeMap<>(collected);
        for (String name : STATE_FILES) {
            Path file = folder.resolve(name);
            try {
                if (Files.exists(file) && Files.size(file) <= MAX_FILE_BYTES) {
                    settings.put(name, Files.readString(file));
                }
            } catch (IOException e) {
                LOG.warn("backups will lack {}: {}", file, e.toString());
            }
        }
        return settings;
    }

    /**
     * Returns the files of the coordinator with this id, or else of any; empty in an older backup.
     */
    static Map<String, String> inBackup(PoolState backup, String id) {
        SortedMap<String, CoordinatorRecord> all = backup.cluster().coordinators();
        Map<String, String> settings = new TreeMap<>();
        Optional.ofNullable(all.get(id))
                .or(() -> all.values().stream().findFirst())
                .ifPresent(coordinator -> settings.putAll(coordinator.settings()));
        settings.keySet()
                .removeIf(name -> !STATE_FILES.contains(name) && !OPTION_FILES.contains(name));
        return settings;
    }

    /** Adapts a restored folder to this machine, and returns what its operator should know. */
    static List<String> adapt(Path folder) throws IOException {
        List<String> notes = adaptOptions(folder);
        SavedAddresses.read(folder)
                .ifPresent(saved -> {
                    Endpoint listen = saved.listen();
                    if (!listen.isLocal()) {
                        notes.add(
                                "%s is not an address of this machine; the coordinator will listen on all interfaces."
                                        .formatted(listen.host()));
                        new SavedAddresses(
                                        new Endpoint("0.0.0.0", listen.port()),
                                        saved.advertised(),
                                        true)
                                .write(folder);
                    }
                });
        if (HomeSettings.read(folder).filter(home -> home.publicAddress() == null).isPresent()) {
            notes.add(
                    "Before the first start, copy the old coordinator's 'tls' folder to %s."
                            .formatted(folder));
            return notes;
        }
        SavedPublicAddress.read(folder)
                .ifPresent(address ->
                        notes.add(
                                "The pool's public name is %s. Before the first start, point that name at this machine, and copy the old coordinator's 'tls' folder to %s."
                                        .formatted(address.endpoint(), folder)));
        return notes;
    }

    private static List<String> adaptOptions(Path folder) throws IOException {
        List<String> notes = new ArrayList<>();
        SortedMap<String, String> options = OptionsFile.read(folder);
        for (String name : List.of("backup", "publish-from")) {
            List<String> paths = new ArrayList<>(options.getOrDefault(name, "").lines().toList());
            for (String path : List.copyOf(paths)) {
                if (!path.equalsIgnoreCase("off") && !Files.isDirectory(Path.of(path))) {
                    notes.add(
                            "--%s %s is not restored, because this machine has no such folder."
                                    .formatted(name, path));
                    paths.remove(path);
                }
            }
            options.compute(name, (_, _) -> paths.isEmpty() ? null : String.join("\n", paths));
        }
        for (String name : List.of("tls-cert", "tls-key", "acme-ca")) {
            String path = options.get(name);
            if (path != null && !Files.exists(Path.of(path))) {
                notes.add("Copy the file of --%s to %s on this machine.".formatted(name, path));
            }
        }
        OptionsFile.write(folder, options);
        if (!options.isEmpty()) {
            notes.add("Restored options: " + SavedOptions.describe(options));
        }
        SecretOptions.names(folder)
                .ifPresent(names ->
                        notes.add(
                                "To restore %s too, copy the old coordinator's 'tls' folder, or in a pool without TLS its file 'options.key', to %s."
                                        .formatted(names, folder)));
        return notes;
    }

    /** Completes a restore at the first start that finds the key of the secret options. */
    static void decryptSecrets(Path folder, Consumer<String> note) {
        try {
            SecretOptions.decrypt(folder, note);
        } catch (IOException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be used (%s); delete it and give --webhook and --backup-command again."
                            .formatted(
                                    folder.resolve(SecretOptions.FILE_NAME), FileErrors.reason(e)),
                    e);
        }
    }
}
