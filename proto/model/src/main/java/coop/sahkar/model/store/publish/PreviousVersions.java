package coop.sahkar.model.store.publish;

import coop.sahkar.model.manifest.GgufManifest;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Optional;

/** The published versions of a model, from which a new one takes what its options leave open. */
final class PreviousVersions {

    private final String name;
    private final PublishOptions options;
    private final ModelsClient client;

    PreviousVersions(String name, PublishOptions options) {
        this.name = name;
        this.options = options;
        this.client = new ModelsClient(options.coordinators(), options.transport(), options.time());
    }

    /** True if the options neither set nor drop the chat template override. */
    boolean keepsTemplate() {
        return options.chatTemplate().isEmpty() && !options.dropChatTemplate();
    }

    /**
     * Checks that a replacement loses nothing unasked. It reads no tensor data, which may take
     * hours.
     *
     * @param next the replacement's manifest, which needs no checksums
     * @return the chat template override to keep; empty for none
     * @throws StoreException if the projector or the chat template cannot be kept
     */
    String checkReplacement(ModelOrigin origin, GgufManifest next)
            throws StoreException, InterruptedException {
        List<ModelStatus> versions = options.replace() ? client.versions(name) : List.of();
        if (versions.isEmpty() || versions.getFirst().getNameIsTaken()) {
            return "";
        }
        GgufManifest current = client.manifest(versions.getFirst().getModelId());
        if (current.projector().isPresent()
                && origin.projector().isEmpty()
                && !options.dropProjector()) {
            throw new StoreException(
                    "%s reads images, and its replacement has no projector; name one with 'sahkar publish --mmproj FILE', or add --no-mmproj for text only"
                            .formatted(name));
        }
        if (!keepsTemplate() || current.chatTemplate().isEmpty()) {
            return "";
        }

        if (!next.architecture().equals(current.architecture())
                || next.vocabulary() != current.vocabulary()) {
            throw new StoreException(
                    "%s has a chat template override, which may not suit another architecture or vocabulary; name one with 'sahkar publish --chat-template FILE', or add --no-chat-template for the file's own"
                            .formatted(name));
        }
        return current.chatTemplate();
    }

    /**
     * Returns the manifest under which the same file is published, preferably the one with the
     * name.
     */
    Optional<GgufManifest> ofSameFile(GgufManifest manifest)
            throws StoreException, InterruptedException {
        for (ModelStatus version : client.versions(name)) {
            GgufManifest other =
                    version.getModelId().equals(manifest.id())
                            ? manifest
                            : client.manifest(version.getModelId());
            if (other.tensors().equals(manifest.tensors())
                    && other.keyValues().equals(manifest.keyValues())) {
                return Optional.of(other);
            }
        }
        return Optional.empty();
    }
}
