package coop.sahkar.coordinator.operator;

import java.util.ArrayList;
import java.util.List;

/**
 * The progress of publishing one model.
 *
 * @param id unique within this coordinator
 * @param model the name or path that the operator gave
 * @param doneBytes bytes read so far
 * @param totalBytes bytes to read; 0 while unknown
 * @param notes messages for the operator
 * @param modelId the model's id in the pool; empty until it is registered
 * @param problem the error message; empty unless it failed
 */
public record Publication(
        String id,
        String model,
        Step step,
        long doneBytes,
        long totalBytes,
        List<String> notes,
        String modelId,
        String problem) {

    /** The current step of a publication. */
    public enum Step {
        /** Queued behind another model. */
        WAITING,
        /** The model is being resolved and read. */
        READING,
        /** The model is registered and workers are downloading their shards. */
        FETCHING,
        /** Workers serve every layer. */
        SERVED,
        /** It failed before the model was served. */
        FAILED,
        /** The operator stopped it. */
        STOPPED
    }

    public Publication {
        notes = List.copyOf(notes);
    }

    /** True until the model is registered with the pool. */
    boolean isStoppable() {
        return step == Step.WAITING || step == Step.READING;
    }

    /** True if it is served, has failed or was stopped. */
    boolean isFinished() {
        return !isStoppable() && step != Step.FETCHING;
    }

    Publication withStep(Step next) {
        return new Publication(id, model, next, doneBytes, totalBytes, notes, modelId, problem);
    }

    Publication withProgress(long done, long total) {
        return new Publication(id, model, step, done, total, notes, modelId, problem);
    }

    Publication withNote(String message) {
        List<String> updated = new ArrayList<>(notes);
        updated.add(message);
        return new Publication(id, model, step, doneBytes, totalBytes, updated, modelId, problem);
    }

    Publication published(String newId) {
        return new Publication(
                id, model, Step.FETCHING, totalBytes, totalBytes, notes, newId, problem);
    }

    Publication failed(String reason) {
        return new Publication(
                id, model, Step.FAILED, doneBytes, totalBytes, notes, modelId, reason);
    }
}
