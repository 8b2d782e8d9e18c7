package coop.sahkar.proto.tls;

import coop.sahkar.proto.Internal;
import coop.sahkar.proto.files.DurableFiles;
import java.io.IOException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.AclFileAttributeView;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Files that only their owner can read, written atomically and durably. */
@Internal
public final class PrivateFiles {
    private static final Logger LOG = LoggerFactory.getLogger(PrivateFiles.class);
    private static final int MAX_BYTES = 64 * 1024;
    private static final boolean POSIX =
            FileSystems.getDefault().supportedFileAttributeViews().contains("posix");

    private PrivateFiles() {}

    /** Creates an owner-only directory if it does not exist. */
    public static void folder(Path folder) throws IOException {
        if (!Files.isDirectory(folder)) {
            DurableFiles.createDirectories(folder, mode("rwx------"));
            restrictAcl(folder);
        }
    }

    /** Creates an empty owner-only file, replacing any existing one. */
    public static void create(Path file) throws IOException {
        Files.deleteIfExists(file);
        Files.createFile(file, mode("rw-------"));
        restrictAcl(file);
    }

    /**
     * Removes the POSIX permissions of all but the owner from a file or directory, if it exists. A
     * failure is only logged, because some mounts do not allow the change.
     */
    public static void restrict(Path path) {
        if (!POSIX || !Files.exists(path)) {
            return;
        }
        try {
            Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(path);
            if (permissions.retainAll(PosixFilePermissions.fromString("rwx------"))) {
                Files.setPosixFilePermissions(path, permissions);
            }
        } catch (IOException | UnsupportedOperationException e) {
            LOG.warn(
                    "other users may be able to read {}: it cannot be made private ({})",
                    path,
                    e.toString());
        }
    }

    /** Writes a file atomically, replacing any existing one. */
    public static void write(Path file, byte[] content) throws IOException {
        Path partial = file.resolveSibling(file.getFileName() + ".partial");
        create(partial);
        try {
            DurableFiles.rename(Files.write(partial, content), file);
        } catch (IOException e) {
            Files.deleteIfExists(
                    partial); // on a full disk, the partial file would use up the remaining space
            throw e;
        }
    }

    /** Reads a file of at most 64 KiB. */
    public static byte[] read(Path file) throws IOException {
        if (Files.size(file) > MAX_BYTES) {
            throw new IOException(file + " is too long to be a key or a certificate");
        }
        return Files.readAllBytes(file);
    }

    /** On Windows, replaces the inherited access rights by full access for this user alone. */
    public static void restrictAcl(Path path) throws IOException {
        AclFileAttributeView view = Files.getFileAttributeView(path, AclFileAttributeView.class);
        if (POSIX
                || view == null
                || !Files.getFileStore(path)
                        .supportsFileAttributeView(AclFileAttributeView.class)) {
            return;
        }
        UserPrincipal user;
        try {
            // Not the owner, which in an elevated terminal is the group of administrators.
            user =
                    path.getFileSystem()
                            .getUserPrincipalLookupService()
                            .lookupPrincipalByName(
                                    System.getenv().getOrDefault("USERDOMAIN", "")
                                            + "\\"
                                            + System.getProperty("user.name"));
        } catch (IOException e) {
            user = view.getOwner();
        }
        view.setAcl(
                List.of(
                        AclEntry.newBuilder()
                                .setType(AclEntryType.ALLOW)
                                .setPrincipal(user)
                                .setPermissions(AclEntryPermission.values())
                                .setFlags(
                                        Files.isDirectory(path)
                                                ? Set.of(
                                                        AclEntryFlag.FILE_INHERIT,
                                                        AclEntryFlag.DIRECTORY_INHERIT)
                                                : Set.of())
                                .build()));
    }

    private static FileAttribute<?>[] mode(String permissions) {
        return POSIX
                ? new FileAttribute<?>[] {
                    PosixFilePermissions.asFileAttribute(
                            PosixFilePermissions.fromString(permissions))
                }
                : new FileAttribute<?>[0];
    }
}
