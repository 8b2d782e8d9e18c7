package coop.sahkar.coordinator.gateway.completion;

import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.GenerationEvent;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** Reports prefill progress as llama-server does for requests with {@code return_progress}. */
public final class PromptProgress {
    /** The response field that holds the progress. */
    public static final String FIELD = "prompt_progress";

    private final Time time;
    private final long startNanos;
    private int total;

    public PromptProgress(Time time) {
        this.time = time;
        this.startNanos = time.nanoTime();
    }

    /**
     * Returns the progress for an event, or null if it has none. Cached tokens count as processed.
     */
    public @Nullable ObjectNode toJson(GenerationEvent event) {
        if (event.hasStarted()) {
            total = event.getStarted().getPromptTokens();
        } else if (!event.hasPrefilled() || event.getPrefilled().hasHeartbeat()) {
            return null;
        }
        return Json.object()
                .put("total", total)
                .put("cache", 0)
                .put("processed", event.getPrefilled().getPositions())
                .put("time_ms", TimeUnit.NANOSECONDS.toMillis(time.nanoTime() - startNanos));
    }
}
