package coop.sahkar.model.hub;

import java.net.URI;
import java.util.List;

/**
 * A hub model at one commit.
 *
 * @param repository {@code USER/REPO}
 * @param licence from the model card; empty if none is given
 * @param restricted whether the repository is gated or private
 * @param files in order; most models have one
 * @param urls download URLs of the files, pinned to the commit
 * @param projectors the repository's projectors that may belong to the model, the most likely first
 * @param mtpFiles the same for files with its multi-token prediction block
 */
public record HubModel(
        String repository,
        String licence,
        boolean restricted,
        List<HubFile> files,
        List<URI> urls,
        List<HubModel> projectors,
        List<HubModel> mtpFiles) {
    public HubModel {
        files = List.copyOf(files);
        urls = List.copyOf(urls);
        projectors = List.copyOf(projectors);
        mtpFiles = List.copyOf(mtpFiles);
    }

    /** The total size of all files. */
    public long bytes() {
        return files.stream().mapToLong(HubFile::bytes).sum();
    }

    /** The first file's name, without folders. */
    public String fileName() {
        return files.getFirst().name();
    }
}
