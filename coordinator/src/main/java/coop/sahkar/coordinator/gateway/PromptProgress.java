package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** How much of a prompt is read, as llama-server tells whoever asks with return_progress. */
final class PromptProgress {
    /** The field of an answer that has it. */
    static final String NAME = "prompt_progress";

    private final Time time;
    private final long begunNanos;
    private int total;

    PromptProgress(Time time) {
        this.time = time;
        this.begunNanos = time.nanoTime();
    }

    /** What an event says of it; null if nothing. What is remembered counts as read. */
    @Nullable ObjectNode of(GenerationEvent event) {
        if (event.hasStarted()) {
            total = event.getStarted().getPromptTokens();
        } else if (!event.hasPrefilled()) {
            return null;
        }
        return Json.object()
                .put("total", total)
                .put("cache", 0)
                .put("processed", event.getPrefilled().getPositions())
                .put("time_ms", TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - begunNanos));
    }
}
