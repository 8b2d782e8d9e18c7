package coop.sahkar.model.hub;

/**
 * A file in a hub repository.
 *
 * @param path relative to the repository root
 * @param bytes file size
 * @param sha256 64 lower-case hex digits; empty if the hub does not provide it
 */
public record HubFile(String path, long bytes, String sha256) {
    /** The file name without directories. */
    String name() {
        return path.substring(path.lastIndexOf('/') + 1);
    }
}
