package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.worker.draft.DraftModel;
import coop.sahkar.worker.engine.StageEngine;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.Vocabulary;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A head stage on which generations can start.
 *
 * @param key model and span
 * @param engine the engine that runs the stage
 * @param vocabulary the model's vocabulary
 * @param chatTemplate the model's chat template
 * @param contextLength maximum tokens per session on this worker
 * @param draft the draft model for speculative decoding; holds null if there is none
 * @param imageEncoder empty unless the model's projector is loaded
 */
record HostedHead(
        ShardKey key,
        StageEngine engine,
        Vocabulary vocabulary,
        ChatTemplate chatTemplate,
        int contextLength,
        AtomicReference<@Nullable DraftModel> draft,
        Optional<ImageEncoder> imageEncoder) {}
