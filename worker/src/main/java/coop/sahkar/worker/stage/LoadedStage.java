package coop.sahkar.worker.stage;

import org.jspecify.annotations.Nullable;

/**
 * A loaded shard, ready to compute.
 *
 * @param stage the shard, owned by the thread that loaded it
 * @param vocabulary the model's vocabulary; required for a head, otherwise null
 */
public record LoadedStage(Stage stage, @Nullable Vocabulary vocabulary) {
    public LoadedStage {
        if (stage.shape().isHead() && vocabulary == null) {
            throw new IllegalArgumentException("a head needs its vocabulary");
        }
    }
}
