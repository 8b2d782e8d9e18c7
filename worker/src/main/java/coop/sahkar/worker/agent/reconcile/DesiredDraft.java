package coop.sahkar.worker.agent.reconcile;

import java.util.List;

/**
 * A draft model assigned to a head.
 *
 * @param modelId name@digest
 * @param sources addresses to download it from
 */
public record DesiredDraft(String modelId, List<String> sources) {
    public DesiredDraft {
        sources = List.copyOf(sources);
    }

    /** Returns the model name without the digest. */
    public String name() {
        return modelId.substring(0, modelId.indexOf('@'));
    }
}
