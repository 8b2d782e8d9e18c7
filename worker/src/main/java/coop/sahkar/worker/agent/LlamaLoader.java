package coop.sahkar.worker.agent;

import coop.sahkar.proto.Span;
import coop.sahkar.worker.engine.LoadedStage;
import coop.sahkar.worker.engine.StageException;
import coop.sahkar.worker.engine.StageLostException;
import coop.sahkar.worker.engine.StageWarmup;
import coop.sahkar.worker.llama.LlamaLibrary;
import coop.sahkar.worker.llama.LlamaModel;
import coop.sahkar.worker.llama.LlamaStage;
import coop.sahkar.worker.llama.StageOptions;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/** Loads shards with llama.cpp. */
final class LlamaLoader implements StageLoader {
    private final LlamaLibrary library;
    private final GpuAllocator cards;

    LlamaLoader(LlamaLibrary library, GpuAllocator cards) {
        this.library = library;
        this.cards = cards;
    }

    private record Model(LlamaModel model, LoadedStage stage, Runnable left) implements Loaded {
        @Override
        public void close() {
            model.close();
            left.run();
        }
    }

    @Override
    public Loaded load(Path file, Span span, int blockCount, StageOptions options)
            throws StageException {
        GpuAllocator.Allocation place = cards.place(file, span, blockCount, options);
        if (place.layers() > 0) {
            cards.begin();
            try {
                return load(file, span, blockCount, options, place);
            } catch (StageException | StageLostException e) {
                cards.failed(String.valueOf(e.getMessage()));
            } finally {
                cards.end();
            }
            place = cards.place(file, span, blockCount, options);
        }
        return load(file, span, blockCount, options, place);
    }

    private Loaded load(
            Path file,
            Span span,
            int blockCount,
            StageOptions options,
            GpuAllocator.Allocation place)
            throws StageException {
        Deque<Runnable> undo = new ArrayDeque<>(List.of(() -> cards.left(place)));
        try {
            LlamaModel model = LlamaModel.load(library, file, place.layers());
            undo.push(model::close);
            LlamaStage opened = model.openStage(span, blockCount, options);
            undo.push(opened::close);
            boolean tokens = span.isHead() || span.isTail(blockCount);
            LoadedStage stage = new LoadedStage(opened, tokens ? model.vocabulary() : null);
            StageWarmup.of(stage);
            undo.clear();
            return new Model(model, stage, () -> cards.left(place));
        } finally {
            undo.forEach(Runnable::run);
        }
    }
}
