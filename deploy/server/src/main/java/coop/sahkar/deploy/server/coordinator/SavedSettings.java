package coop.sahkar.deploy.server.coordinator;

import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.deploy.cli.connect.SavedAddresses;
import coop.sahkar.deploy.cli.connect.SavedPublicAddress;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The files with a coordinator's names and addresses, which a backup carries. None is secret. */
final class SavedSettings {
    private static final Logger LOG = LoggerFactory.getLogger(SavedSettings.class);
    private static final List<String> FILES =
            List.of("addresses", "public-address", CertificateOptions.FILE_NAME);
    private static final int MAX_FILE_BYTES = 8 * 1024;

    private SavedSettings() {}

    /** Returns the files of a data folder, by name. */
    static SortedMap<String, String> read(Path folder) {
        SortedMap<String, String> settings = new TreeMap<>();
        for (String name : FILES) {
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
        settings.keySet().retainAll(FILES);
        return settings;
    }

    /** Adapts a restored folder to this machine, and returns what its operator should know. */
    static List<String> adapt(Path folder) {
        List<String> notes = new ArrayList<>();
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
        SavedPublicAddress.read(folder)
                .ifPresent(address ->
                        notes.add(
                                "The pool's public name is %s. Before the first start, point that name at this machine, and copy the old coordinator's 'tls' folder to %s."
                                        .formatted(address.endpoint(), folder)));
        return notes;
    }
}
