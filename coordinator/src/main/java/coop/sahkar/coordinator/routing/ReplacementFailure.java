package coop.sahkar.coordinator.routing;

import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PublicationPhase;
import coop.sahkar.proto.MarkedText;

/**
 * Why a replacement has given its memory back to the previous version.
 *
 * @param publishedAtMillis identifies the publication that failed
 * @param explanation the cause and the next step
 * @param isFinal false if the pool tries again by itself
 */
public record ReplacementFailure(long publishedAtMillis, MarkedText explanation, boolean isFinal) {
    /** False once the model has been published again, or has its name. */
    public boolean concerns(ModelRecord model) {
        return model.phase() == PublicationPhase.REPLACING
                && model.usage().usedAtMillis() == publishedAtMillis;
    }
}
